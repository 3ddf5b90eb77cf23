"""Where everything lies on a host is said in one place, and in the few that cannot import it."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from standfastctl.cluster.files import layout
from standfastctl.cluster.model import CONTROLLER_IDS, Security
from standfastctl.cluster.settings.values import producer_settings
from standfastctl.queries import look, shown
from standfastctl.tasks.maintenance import needs
from standfastctl.tasks.roll import left
from standfastctl.tasks.space import segments
from standfastd.ensemble.ensemble import SEEN
from standfastd.on_disk import layout as on_hosts
from standfastd.on_disk import stamp
from standfastd.salvage import store
from tests.unit import verify_base


def test_the_hosts_own_programs_look_where_the_controller_puts_it() -> None:
    theirs = {name: str(at) for name, at in vars(on_hosts).items() if name.isupper()}
    assert theirs.pop("CONTROLLER_IDS") == str(CONTROLLER_IDS)
    assert theirs == {name: getattr(layout, name) for name in theirs}


def test_what_is_left_of_old_sets_and_archives_is_looked_for_where_they_lie() -> None:
    assert [str(at) for at in (left.SETS, left.ARCHIVES, left.RUN)] == [
        layout.SETS, layout.PROGRAMS, layout.RUN,
    ]  # fmt: skip


def test_clients_and_scripts_find_an_identity_where_it_is_put() -> None:
    secured = replace(verify_base.lab(), security=Security(Path("authority")))
    values = {row.name: row.value for row in producer_settings(secured, "archive")}
    assert values["ssl.key.location"] == f"{layout.IDENTITIES}/archive/identity.pem"
    assert str(shown.OWN) == f"{layout.IDENTITIES}/root/identity.pem"
    assert str(needs.RUN) == layout.RUN


def test_a_look_at_a_machine_reads_what_lies_there() -> None:
    wanted = {layout.SETS, layout.ROLLS, layout.LAST_STAND, layout.ALERTS}
    assert {str(at) for at in (look.SETS, look.JOURNAL, look.LAST_STAND, look.ALERTS)} == wanted
    assert str(look.IDENTITIES) == layout.IDENTITIES
    assert (look.REPLACEMENT, str(look.ZOOKEEPER)) == (layout.REPLACEMENT, layout.ZOOKEEPER)
    assert (str(look.CONTROLLER), look.CONTROLLER_IDS) == (layout.CONTROLLER, CONTROLLER_IDS)
    assert f"{layout.DATA}/{stamp.OLDER}" == look.OLDER
    kept = f"{layout.KAFKA}/{store.FOLDER}/*/{store.FINDINGS}"
    assert (kept, layout.TRUNCATIONS, layout.ROLLBACK) == look.LOSSES
    assert (str(look.ADOPTION.parent), Path(layout.STAMPS_SEEN).name) == (layout.ADOPTION, SEEN)
    assert look.SEGMENTS == layout.SEGMENTS
    assert (look.GROWTH, f"{layout.DATA}/{look.RESERVE}") == (layout.GROWTH, layout.RESERVE)
    assert segments.RESERVE == look.RESERVE
    assert look.ENSEMBLE.startswith(f"{layout.NARROWED}/")
