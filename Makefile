# make demo, make test: the two to begin with. `make help` lists the rest.
# Your own machines: INVENTORY=inventory/production.yml make deploy verify

export INVENTORY ?= inventory/lab.yml
export PYTHON ?= $(shell command -v python$$(cat .python-version) || echo python3)
# Without its bytecode each command would compile the project anew.
unexport PYTHONDONTWRITEBYTECODE
VENV := .venv/bin/
# 3: every record is there, and a pause missed its target. make has one code for all failures, and this is none.
OR_SLOW := || [ $$? = 3 ]
.DEFAULT_GOAL := help
.PHONY: help setup tools control names dist lab-up lab-down lab-status lab-alone servers preflight deploy verify demo test test-lab \
  release-check test-long test-long-report check push pages quiet five drills unit mutations lint audit-deps parts clean \
  bench bench-against bench-intake bench-spool bench-store bench-handler bench-offsite bench-metrics bench-rest bench-deploy bench-failover bench-steady bench-growth bench-stand-ins

help: ## this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## */\1\t/' | expand -t 14

setup: tools .venv/.whole ## the project's Python, and the tools that the lab and the tests need

tools: control # apt is only called where something is missing
	@sh setup.sh lab java

control: # what a deploy to your own machines needs
	@sh setup.sh control

# A .venv whose Python does not run is made anew. So is one of another Python, once the lock has changed.
WHICH := -c 'import socket, sys; print(sys.base_prefix, sys.version)' 2>/dev/null
ifneq ($(shell $(VENV)python -I -c 'import socket, standfastctl; print("runs")' 2>/dev/null),runs)
.PHONY: .venv/.whole
endif
.venv/.whole: requirements.lock pyproject.toml consumers/pyproject.toml | control
	@echo "standfast: installing the pinned Python packages into .venv"
	@rm -f $@
	@[ "$$($(VENV)python $(WHICH))" = "$$($(PYTHON) $(WHICH))" -a -x $(VENV)pip ] || $(PYTHON) -m venv --clear .venv
	@$(VENV)python -m pip install --quiet --disable-pip-version-check --no-compile --require-hashes -r requirements.lock
	@$(VENV)python -m pip install --quiet --disable-pip-version-check --no-deps --no-build-isolation -e consumers -e .
	@touch $@

dist: .venv/.whole ## build the archives now; a command that needs one builds it anyway
	@$(VENV)python -m standfastctl.archives

names: dist ## are the committed names of Kafka's, ZooKeeper's and librdkafka's settings current?
	@sh setup.sh java
	@$(VENV)python -m standfastctl.archives --names

lab-up: setup ## three hosts, two witnesses and a database on this machine
	@$(VENV)python -m standfastctl.lab up $(if $(BARE),--bare $(BARE))

lab-down: setup ## take the lab away, with all that it made
	@$(VENV)python -m standfastctl.lab down

lab-status: setup ## the lab's hosts
	@$(VENV)python -m standfastctl.lab status

# An inventory's relative paths begin here, wherever it lies.
preflight deploy verify demo: export STANDFAST_PROJECT := $(CURDIR)

preflight: .venv/.whole ## are the machines of INVENTORY fit to be deployed on? changes nothing there
	@$(VENV)standfastctl preflight

deploy: dist ## install and configure everything on INVENTORY (default: the lab); WITHOUT=kafka2, if it is down
	@$(VENV)standfastctl deploy

verify: .venv/.whole ## check everything on INVENTORY; safe on production at any time; WITHOUT= likewise
	@$(VENV)standfastctl verify

demo: .venv/.whole ## bring the lab up, deploy, stream, break things, show that nothing is missing
	@$(VENV)standfastctl demo

# A test that hangs ends after 20 minutes, all of them after 60, and the summary is printed even so.
LAB_TESTS := $(VENV)pytest --timeout 1200 --session-timeout 3600 --maxfail 3 --durations 15
KRAFT := INVENTORY=inventory/lab-kraft.yml
LAB_FOLDERS := tests/lab tests/drills
# One drill can take half an hour on two cores.
DRILL := --timeout 3600 --durations 15

# The servers' tests wait a lot, and take longest: lint and unit tests fill their gaps.
test: .venv/.whole ## lint, unit tests, and real ZooKeeper, Kafka and KRaft on loopback; no root
	@sh setup.sh servers
	@$(MAKE) --no-print-directory -j --output-sync servers lint unit BESIDE="nice -n 5"

# tests/tiers.py says which test belongs to which tier. A tier takes down the labs that are up.
test-lab: setup dist ## deploy, verify, the ladder, a roll and a replacement, on a new lab of each mode; as root
	@INVENTORY=inventory/lab.yml $(LAB_TESTS) --tier lab $(LAB_FOLDERS)
	@$(KRAFT) $(LAB_TESTS) --tier lab $(LAB_FOLDERS)

# The shortest part runs first. pytest exits with 5 where ONLY leaves nothing for a lab.
release-check: setup dist build/release/.whole ## from the wheel: a cluster's life, and on KRaft recovery, attacks and random faults; ONLY=test_restore
	@sh setup.sh cc
	@rm -rf build/release/wheel build/release-check.txt
	@$(VENV)python -m hatchling build --target wheel --directory build/release/wheel
	@build/release/bin/pip install --quiet --disable-pip-version-check --no-deps --force-reinstall build/release/wheel/*.whl
	@STANDFAST_PROJECT=$(CURDIR) build/release/bin/python -P -m standfastctl.archives
	@failed=0; for lab in lab-kraft-three lab-kraft lab; do \
	  INVENTORY=inventory/$$lab.yml $(VENV)pytest $(DRILL) -v --tier release --program build/release/bin/standfastctl \
	    -k '$(ONLY)' $(LAB_FOLDERS) || [ $$? = 5 ] || failed=1; done; \
	  [ -s build/release-check.txt ] || { echo "release-check: no part ran; ONLY takes a file's name, such as test_restore"; exit 1; }; \
	  echo; cat build/release-check.txt; exit $$failed

lab-alone: setup
	@INVENTORY=inventory/lab.yml $(LAB_TESTS) tests/lab/test_lab_faults.py

pages: setup ## the cluster's page in Chromium: five states, three widths, light and dark; pictures in build/pages
	@sh setup.sh chromium
	@$(LAB_TESTS) -q tests/servers/monitoring/test_page.py

servers: names ## without a lab: ZooKeeper and Kafka on loopback (TLS, voters that move), the alert rules
	@sh setup.sh servers
	@$(LAB_TESTS) --session-timeout 1800 -n 4 --dist loadfile -m "not drill" tests/servers

check: setup dist ## one test file on the lab of INVENTORY, which stays up: T=tests/drills/test_roll.py, or T="… -k ctrl_c"
	@$(VENV)pytest $(DRILL) --maxfail 3 $(or $(T),$(error check: say which: T=tests/drills/test_roll.py))

push: setup ## consumers/standfast and standfastd onto the lab's hosts as they are here, and their services restarted: seconds
	@$(VENV)python -m drills.push

# The parts of test-long, each recorded under its own name: every lab, unless INVENTORY names one.
# Hypothesis looks for new cases here; above it tries the same ones each time.
LONG := $(VENV)pytest -p tests.progress
LONG_UNIT := --long-mode hypothesis -m hypothesis tests/unit
LONG_SERVERS := --long-mode loopback -m drill tests/servers
LONG_LABS := $(if $(filter file,$(origin INVENTORY)),$(sort $(wildcard inventory/lab.yml inventory/lab-*.yml)),$(INVENTORY))
LONG_LAB := --long-mode $$lab --tier long $(LAB_FOLDERS)
RESUME := $(LONG) --long-only '$(ONLY)' $(if $(AGAIN),--long-again) \
  $(if $(MINUTES),--long-until $$(($(shell date +%s) + 60 * $(MINUTES))))

build/openssh: # an sshd that is not installed, and so opens no port
	@micromamba create --quiet --yes --prefix $(CURDIR)/$@ --channel conda-forge --override-channels openssh

test-long: setup dist build/openssh ## all other tests: hours; resumes; ONLY=test_roll, INVENTORY=inventory/lab.yml, MINUTES=60, AGAIN=1
	@sh setup.sh servers kcat chromium vde cc qemu
	@failed=0; run() { $(RESUME) "$$@" || { [ $$? != 2 ] || exit 2; failed=1; }; }; \
	  run -q -n 4 --dist loadfile --timeout 600 $(LONG_UNIT); run $(DRILL) -n 3 --dist loadfile $(LONG_SERVERS); \
	  for lab in $(LONG_LABS); do export INVENTORY=$$lab; run $(DRILL) $(LONG_LAB); done; \
	  exit $$failed

test-long-report: .venv/.whole ## which of those passed on this code? needs no lab
	@report() { $(LONG) -qq --long-report "$$@" || missing=1; }; missing=0; \
	  report $(LONG_UNIT); report $(LONG_SERVERS); \
	  for lab in $(LONG_LABS); do export INVENTORY=$$lab; report $(LONG_LAB); done; \
	  exit $$missing

quiet: setup ## an hour of deploys, rolls and a stream on a new, deployed lab: does any rule fire?
	@$(VENV)python -m drills.quiet

five: setup dist ## five brokers of which two die, in each mode on a lab of their own
	@for lab in five kraft-five; do \
	  INVENTORY=inventory/lab-$$lab.yml $(VENV)pytest $(DRILL) --tier long tests/drills/test_five_brokers.py || exit; done

drills: ## test-long on INVENTORY, then hundreds of faults from a seed: SEED=7, and HOURS=2 or FAULTS=200
	@$(MAKE) --no-print-directory test-long lab-down lab-up INVENTORY=$(INVENTORY)
	@$(VENV)standfastctl deploy
	@$(VENV)python -m drills --seed $(or $(SEED),1) $(if $(HOURS),--hours $(HOURS)) $(if $(FAULTS),--faults $(FAULTS)) $(OR_SLOW)

unit: .venv/.whole ## the unit tests: two minutes, no root
	@$(BESIDE) $(VENV)pytest -q -n 4 --dist worksteal --timeout 300 --hypothesis-profile ci tests/unit

mutations: setup dist ## does a test notice where a safety mechanism is taken away, in a copy? ONLY=gate for some
	@$(VENV)python -m compileall -q .venv/lib consumers drills roles standfastctl standfastd # or each copy would
	@$(VENV)python -m tests.mutations $(if $(ONLY),'$(ONLY)')

lint: .venv/.whole ## ruff, mypy (strict, but for the older modules that pyproject.toml lists), and which folder may import which
	@$(VENV)ruff check . && $(VENV)ruff format --check . && $(BESIDE) $(VENV)mypy
	@$(BESIDE) $(VENV)mypy --python-version 3.11 -p standfast -p standfastd # the hosts' oldest Python
	@$(VENV)pytest -q tests/unit/test_house.py

build/tools/.whole: standfastctl/archives/tools.lock
build/ansible/.whole: bench/ansible/requirements.lock
build/release/.whole: requirements.lock
build/tools/.whole build/ansible/.whole build/release/.whole:
	@$(PYTHON) -m venv --clear $(@D)
	@$(@D)/bin/pip install --quiet --disable-pip-version-check --require-hashes -r $<
	@touch $@

audit-deps: .venv/.whole build/tools/.whole ## has a Python package that is installed anywhere a known hole?
	@$(VENV)python -m standfastctl.archives.audit

parts: .venv/.whole build/tools/.whole ## every jar and Python package with its checksum, as a CycloneDX list for your scanner
	@$(VENV)python -m standfastctl.archives.parts

bench: bench-deploy bench-failover bench-intake bench-spool bench-store bench-handler bench-offsite bench-metrics bench-growth bench-stand-ins ## all of them: hours
	@$(MAKE) --no-print-directory lab-up deploy bench-rest INVENTORY=inventory/lab.yml

bench-against: setup dist ## this tree beside COMMIT=0edde812: a producer's rate, and the idle services' CPU
	@$(VENV)python -m bench.against $(or $(COMMIT),$(error bench-against: say which: COMMIT=0edde812)) $(WITH)

bench-deploy: setup dist build/ansible/.whole ## a first deploy, a second and a change, against Ansible, Mitogen and the floor
	@$(VENV)python -m bench.deploy $(WITH)

bench-failover: setup dist ## each rung 20 times: ZooKeeper, KRaft, no TLS, Kafka's defaults; WITH=--help
	@$(VENV)python -m bench.failover $(WITH)

bench-steady: setup dist ## is a live broker fenced on KRaft: by a pause, in a boot, in an hour at full load? WITH="--minutes 10"
	@sh setup.sh vde
	@$(VENV)python -m bench.steady $(WITH)

bench-growth: setup dist ## the commands' time and memory by hosts, partitions, topics and records; WITH="--hosts 3 6"
	@$(VENV)python -m bench.growth $(WITH)

bench-stand-ins: setup dist ## the control node's CPU and memory with 12 and 30 hosts, of which three are real
	@$(VENV)python -m bench.stand_ins $(WITH)

bench-intake: setup dist ## records a second and their latency: TLS, flushing, settings; best with no lab up
	@$(VENV)python -m bench.intake $(WITH)

bench-spool: setup dist ## the feed against its library, the spool against the disk, the relay, a backlog; best with no lab up
	@$(VENV)python -m bench.spool $(WITH)

bench-store: setup dist ## the collector into SQLite and PostgreSQL, against Kafka Connect and the floors; best with no lab up
	@$(VENV)python -m bench.store $(WITH)

bench-handler: setup dist ## a handler against FastStream and Quix Streams, into PostgreSQL; best with no lab up
	@$(VENV)python -m bench.handler $(WITH)

bench-offsite: setup dist ## shipping and restoring against a plain copy, and what a producer pays; needs micromamba, and no lab up
	@$(VENV)python -m bench.offsite $(WITH)

bench-metrics: setup dist ## what the JMX agent costs: throughput with and without, a scrape at 5,000 partitions
	@$(VENV)python -m bench.metrics

bench-rest: setup ## on the lab: memory and CPU of each Python service at rest
	@$(VENV)python -m bench.rest

clean: ## remove what was built here; the labs' images in /var/cache/standfast stay
	@$(if $(wildcard build/*/disks),$(MAKE) --no-print-directory lab-down)
	rm -rf build .venv
