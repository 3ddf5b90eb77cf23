"""Downloads from a Maven repository without Maven, by the machine's settings.xml.

The repository is the first of: the URL in STANDFAST_MAVEN_REPOSITORY, the mirror of `central`, an
active profile's `central`, Maven's default. Credentials come from the URL, the matching <server>
or ~/.netrc. A <proxy> takes precedence over HTTPS_PROXY and NO_PROXY.
"""

from __future__ import annotations

import os
import re
import shutil
import ssl
import time
from dataclasses import dataclass, field
from fnmatch import fnmatch
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

lazy import requests
lazy from packageurl.contrib.purl2url import DEFAULT_MAVEN_REPOSITORY
lazy from requests.adapters import HTTPAdapter
lazy from urllib3 import Retry

from standfastctl.archives.errors import BuildError

VARIABLE = "STANDFAST_MAVEN_REPOSITORY"
SILENT_SECONDS = 60  # to connect, and between two reads
FILE_SECONDS = 600
RETRIES, BACKOFF_SECONDS = 3, 1
BUSY = (429, 500, 502, 503, 504)  # HTTP statuses that are retried
_ELSEWHERE = f"or name another repository in {VARIABLE}"


@dataclass(frozen=True)
class Repository:
    """A remote repository, and how to reach it."""

    url: str = field(repr=False)
    login: tuple[str, str] | None = field(default=None, repr=False)
    headers: dict[str, str] = field(default_factory=dict, repr=False)
    proxy: str = field(default="", repr=False)

    def __str__(self) -> str:
        return re.sub(r"//.*@", "//", self.url)

    def download(self, path: str, to: Path) -> None:
        """Write the repository's file `path` to `to`. Raises BuildError, OSError."""
        if self.url.startswith("file:"):
            shutil.copyfile(Path(unquote(urlsplit(self.url).path), path), to)
            return None
        try:
            return self._get(path, to)
        except requests.HTTPError as error:
            status = getattr(error.response, "status_code", "")
            what = f"answered {status} for {path}: check the credentials and mirror"
        except requests.exceptions.SSLError:
            what = "TLS failed: name its CA's file in SSL_CERT_FILE"
        except requests.RequestException as error:  # its text may hold a password
            what = f"no {path} ({type(error).__name__}): run again, check the network and the proxy"
        raise BuildError(str(self), f"{what} (~/.m2/settings.xml is read), {_ELSEWHERE}")

    def _get(self, path: str, to: Path) -> None:
        retry = Retry(
            RETRIES, backoff_factor=BACKOFF_SECONDS, status_forcelist=BUSY, raise_on_status=False,
            respect_retry_after_header=False,
        )  # fmt: skip
        session = requests.Session()
        session.adapters = dict.fromkeys(("http://", "https://"), HTTPAdapter(max_retries=retry))
        system = ssl.get_default_verify_paths()
        named = os.environ.get("REQUESTS_CA_BUNDLE") or os.environ.get("CURL_CA_BUNDLE")
        deadline = time.monotonic() + FILE_SECONDS
        with (
            session,
            session.get(
                f"{self.url.rstrip('/')}/{path}",
                auth=self.login,
                headers=self.headers,
                proxies={"http": self.proxy, "https": self.proxy} if self.proxy else None,
                verify=named or system.cafile or system.capath or True,
                timeout=SILENT_SECONDS,
                stream=True,
            ) as answer,
        ):
            answer.raise_for_status()
            with to.open("wb") as file:
                for chunk in answer.iter_content(1 << 14):
                    if time.monotonic() > deadline:
                        late = f"{path} took over {FILE_SECONDS} s: run again, {_ELSEWHERE}"
                        raise BuildError(str(self), late)
                    file.write(chunk)


class Settings:
    """Maven's settings: the user's first, then the installation's. Raises BuildError."""

    def __init__(self, *files: Path) -> None:
        home = os.environ.get("MAVEN_HOME") or os.environ.get("M2_HOME")
        installation = Path(home, "conf") if home else Path("/etc/maven")
        files = files or (Path.home() / ".m2/settings.xml", installation / "settings.xml")
        self._all = Element("settings")
        for file in files:
            try:
                self._all.extend(ElementTree.parse(file).getroot())
            except FileNotFoundError:
                continue
            except (OSError, ElementTree.ParseError) as error:
                raise BuildError(str(file), f"cannot be read ({error}): correct it") from None
        for element in self._all.iter():
            element.tag = element.tag.rpartition("}")[2]
            element.text = _expanded((element.text or "").strip())

    @property
    def local(self) -> Path:
        """The local repository."""
        return Path(self._all.findtext("localRepository") or Path.home() / ".m2/repository")

    def remote(self) -> Repository:
        """Where Maven would download from. Raises BuildError."""
        name = ""
        if not (url := os.environ.get(VARIABLE, "")):
            name, url = self._central()
        try:
            parts = urlsplit(url)
        except ValueError:
            parts = urlsplit("")
        if parts.scheme not in ("http", "https", "file"):
            place = f"settings.xml: {name}" if name else VARIABLE
            raise BuildError(place, "must be a URL that begins with https://, http:// or file://")
        servers = (s for s in self._all.iterfind("servers/server") if s.findtext("id") == name)
        server = next(servers, Element("server"))
        headers = {
            header.findtext("name", ""): header.findtext("value", "")
            for header in server.iterfind("configuration/httpHeaders/property")
        }
        proxy = self._proxy(parts.scheme, parts.hostname or "")
        return Repository(url, _login(server), headers, proxy)

    def _central(self) -> tuple[str, str]:
        """The id and URL of the repository `central`, or of its mirror."""
        if self._all.findtext("offline") == "true":
            raise BuildError("settings.xml", f"is offline: fill {self.local}, {_ELSEWHERE}")
        mirrors = self._all.findall("mirrors/mirror")
        active = {profile.text for profile in self._all.iterfind("activeProfiles/activeProfile")}
        found = [
            *(m for m in mirrors if m.findtext("mirrorOf") == "central"),
            *(m for m in mirrors if _covers_central(m.findtext("mirrorOf", ""))),
            *(
                repository
                for profile in self._all.iterfind("profiles/profile")
                if profile.findtext("id") in active
                or profile.findtext("activation/activeByDefault") == "true"
                for repository in profile.iterfind("repositories/repository[id='central']")
            ),
        ]
        if not found:
            return "central", DEFAULT_MAVEN_REPOSITORY
        if found[0].findtext("blocked") == "true":
            raise BuildError("settings.xml", f"blocks `central`: fill {self.local}, {_ELSEWHERE}")
        return found[0].findtext("id", "mirror"), found[0].findtext("url", "")

    def _proxy(self, scheme: str, host: str) -> str:
        """The URL of the proxy for a host, or "". As in Maven, one for http serves https too."""
        for protocol in (scheme, "http"):
            for proxy in self._all.iterfind("proxies/proxy"):
                direct = proxy.findtext("nonProxyHosts", "").lower().split("|")
                if (
                    proxy.findtext("active") != "false"
                    and proxy.findtext("protocol", "http").lower() == protocol
                    and not any(fnmatch(host, pattern.strip()) for pattern in direct)
                ):
                    login = ":".join(quote(part, safe="") for part in _login(proxy) or ())
                    address = f"{proxy.findtext('host')}:{proxy.findtext('port', '8080')}"
                    return f"http://{login}@{address}" if login else f"http://{address}"
        return ""


def _covers_central(mirror_of: str) -> bool:
    names = {name.strip() for name in mirror_of.split(",")}
    return "!central" not in names and bool(names & {"central", "*", "external:*"})


def _login(of: Element) -> tuple[str, str] | None:
    user, password = of.findtext("username"), of.findtext("password", "")
    if re.search(r"(?<![\\$])\{.+\}", password):
        what = "has an encrypted password, which only Maven can read: write ${env.NAME} there"
        raise BuildError(f"settings.xml: {of.findtext('id', of.tag)}", f"{what}, {_ELSEWHERE}")
    return (user, password) if user else None


def _expanded(text: str) -> str:
    text = text.replace("${user.home}", str(Path.home()))
    return re.sub(r"\$\{env\.(\w+)\}", lambda found: os.environ.get(found[1], found[0]), text)
