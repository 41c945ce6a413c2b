# Every target sets itself up: the only things needed beforehand are make and the Python in .python-version.
SHELL := /bin/bash
.DEFAULT_GOAL := help
.PHONY: help test lint stages searches servers docs manual programs cluster pods nightly oldest demo bench mutants explore soak format lock types clean
.DELETE_ON_ERROR:

export PIP_DISABLE_PIP_VERSION_CHECK := 1
unexport PYTHONDONTWRITEBYTECODE # the tests start hundreds of programs: each would compile all of it again
BIN := .venv/bin
READY := .venv/.ready
SOURCES := $(wildcard bluegreen tests examples benchmarks deploy/action)
# Half of the tests wait, so there are more processes than processors. The tests of one file stay together, and each run
# of pytest has a memory of its own.
PROCESSES := $(shell expr 1 + $$(getconf _NPROCESSORS_ONLN))
PYTEST = $(BIN)/pytest --dist loadgroup --no-loadscope-reorder -o cache_dir=.pytest_cache/$@
ON_NEWEST := newest=$$($(BIN)/python -m tests.cluster newest) && KUBEBUILDER_ASSETS=$$newest
CLUSTER = $(if $(BLUEGREEN_NIGHTLY),$(ON_NEWEST)) $(BIN)/python -m tests.cluster lend
PROGRAMS := .ci/debian && $(BIN)/python -m tests.cluster build
SERVERS := .ci/debian && $(BIN)/python -m tests.cluster.conda actionlint caddy kubectl nginx traefik
NODE := $(BIN)/python -m tests.cluster.real_node lend
# Six workers and a cluster share the processors, so the longest tests come close to the usual timeout.
ON_CLUSTER := --timeout 400

# $(call stage,NAME,OPTIONS,WRAPPER) runs a stage of tests/stages.py, if it has tests in the folders that AREA names.
# WRAPPER may begin with what installs its programs, so that an area without such tests installs nothing.
# Under make nightly it runs the nightly stage of that name instead.
AREAS := $(or $(addprefix tests/,$(AREA:tests/%=%)),tests)
name = $(if $(BLUEGREEN_NIGHTLY),nightly-)$(1)
stage = files=$$(cat build/stages/$(name)) && if grep -qE $(foreach area,$(AREAS:/=),-e '^$(area)(/|$$)') <<<"$$files"; then \
  echo "== tests: $(name)"; $(3) $(PYTEST) -p tests.stages --stage $(name) $(2) $(AREAS); \
  else echo "== tests: $(name) has none in $(AREAS)"; fi
$(foreach area,$(AREAS),$(if $(wildcard $(area)),,$(error AREA must name folders or files of tests/, and there is no $(area))))

# The demo needs little of what the tests do: until everything is installed, only that is.
DEMO := examples/demo/requirements.lock
DEMO_READY := .venv/.ready-for-the-demo
DOCS := docs/requirements.lock
DOCS_READY := .venv/.ready-for-the-docs

help: ## list the targets
	@echo "Start with make demo. Run make test before a commit. AREA=\"core cli\" limits the tests. All targets:"
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# While the linters run, one process lists the tests. That also compiles them, which every worker would do otherwise.
test: $(READY) ## style, types, and the fast tests, which need nothing but Python: about three minutes
	@$(MAKE) --no-print-directory --jobs 2 lint stages
	@rm -f .coverage*
	@export BLUEGREEN_EXAMPLES=$(or $(BLUEGREEN_EXAMPLES),10) BLUEGREEN_NO_SERVERS=1; \
	  $(call stage,test,-n $(PROCESSES),$(if $(COVERAGE),env COVERAGE_PROCESS_START=pyproject.toml))
	@$(if $(COVERAGE),echo "== what the tests cover of the core" && $(BIN)/coverage combine --quiet && $(BIN)/coverage report)

lint: $(READY) ## style, types and imports only
	@echo "== style" && $(BIN)/ruff check --quiet $(SOURCES)
	@$(BIN)/ruff format --quiet --check $(SOURCES) || { echo "Run make format."; exit 1; }
	@echo "== types" && $(BIN)/mypy bluegreen
	@echo "== imports" && $(BIN)/lint-imports --no-logo

searches: stages ## property tests at full size, the safety model, crash drills and other slow tests
	@$(call stage,searches,-n 4)

servers: stages ## the tests with metric servers, databases, proxies and a browser, from Debian and conda-forge
	@$(call stage,servers,-n 4,$(SERVERS) &&)

programs: $(READY) ## install the test cluster's programs, and build Istio and Argo Rollouts with Go: several minutes, once
	@$(PROGRAMS)

cluster: stages ## the tests on a real Kubernetes control plane and Istio, as root
	@$(call stage,cluster,-n 6 $(ON_CLUSTER),$(PROGRAMS) && $(CLUSTER))
	@$(call stage,alone,-n 0 $(ON_CLUSTER),$(PROGRAMS) && $(CLUSTER))

pods: stages ## releases on real pods, with a kubelet and containerd, as root with cgroup v1
	@$(call stage,pods,-n 4 --dist load,$(NODE))

nightly: stages ## what CI leaves out: exhaustive variants, new random seeds, the newest Kubernetes
	@BLUEGREEN_NIGHTLY=1 $(MAKE) --no-print-directory --keep-going --old-file stages searches servers cluster pods manual

docs: $(DOCS_READY) ## build the manual as a site in build/site; any warning or broken link fails
	@echo "== manual" && PATH=$(CURDIR)/$(BIN):$$PATH NO_MKDOCS_2_WARNING=1 mkdocs build
	@echo "To read it with search: python3 -m http.server --bind 127.0.0.1 --directory build/site"

manual: stages ## run the commands and programs of the README and the tutorials, from a wheel, as root
	@$(call stage,manual,-n 4,$(PROGRAMS) && $(BIN)/python -m tests.manual.wheel &&)

oldest: programs ## the cluster tests on Kubernetes 1.22, as root: its programs come from conda-forge, by micromamba
	@[ -d .venv/oldest ] || micromamba create --yes --quiet --prefix $(CURDIR)/.venv/oldest --channel conda-forge kubernetes-server=1.22
	@KUBEBUILDER_ASSETS=$(CURDIR)/.venv/oldest/bin $(CLUSTER) $(PYTEST) -n 6 $(ON_CLUSTER) \
	  -m "cluster and not (alone or recent)" $(addprefix tests/,backends/kubernetes controller compat)

demo: $(or $(wildcard $(READY)),$(DEMO_READY)) ## release a good build and a bad one, behind a real proxy, under load
	@$(BIN)/python -m examples.demo build/demo.svg

bench: programs ## run all benchmarks, as root
	@$(ON_NEWEST) $(BIN)/python -m benchmarks

# The quick checks come first, so that a stale or malformed file is reported within seconds.
mutants: $(READY) ## mutation tests: check that each planted bug fits the code, and that a test detects it
	@$(BIN)/pytest -q -m "not search" tests/mutants
	@$(BIN)/pytest -q -m search tests/mutants
	@$(BIN)/python -m tests.mutants --jobs 2

explore: $(READY) ## model checking: three million states of engines, crashes and faults
	@$(BIN)/python -m tests.testing.explorer
	@$(BIN)/python -m tests.testing.explorer --drafts
	@$(BIN)/python -m tests.testing.explorer --bad-days
	@$(BIN)/python -m tests.testing.explorer --pairs

soak: $(READY) ## random runs with all faults (SECONDS=600, or RUNS=10000; SEED=n replays one)
	@$(BIN)/python -m tests.testing.soak $(if $(SECONDS),--seconds $(SECONDS)) $(if $(RUNS),--runs $(RUNS)) \
	  $(if $(SEED),$(if $(SECONDS)$(RUNS),--seed,--replay) $(SEED))

format: $(READY) ## format the code with ruff
	@$(BIN)/ruff check --fix $(SOURCES) ; $(BIN)/ruff format $(SOURCES)

lock: $(READY) ## regenerate the requirements.lock files from pyproject.toml (UPGRADE=1: newest versions)
	@$(LOCK) requirements.lock --all-extras --group dev $(if $(UPGRADE),--upgrade)
	@$(LOCK) $(DOCS) --all-extras --group docs --constraint requirements.lock $(if $(UPGRADE),--upgrade)
	@$(LOCK) $(DEMO) --extra local --extra cli --group setup --constraint requirements.lock $(if $(UPGRADE),--upgrade)

types: programs ## regenerate the pod schema from the API server of the test cluster
	@$(ON_NEWEST) $(CLUSTER) $(BIN)/python -m tests.cluster.pod_types

clean: ## remove the virtual environment and everything generated
	@rm -rf .venv .mypy_cache .pytest_cache .ruff_cache .import_linter_cache .hypothesis .coverage* htmlcov build dist
	@find . -name __pycache__ -type d -prune -exec rm -rf {} +

# pip knows no lock for several platforms but a requirements file with hashes, which uv writes.
LOCK := $(BIN)/uv pip compile pyproject.toml --quiet --universal --python-version $(file <.python-version) --generate-hashes \
  --no-emit-index-url --no-emit-find-links --custom-compile-command 'make lock' --output-file

# Lists the files of each stage. .ci/run and make nightly do that once, and then pass --old-file stages.
stages: $(READY)
	@said=$$($(BIN)/pytest -p tests.stages -p no:cacheprovider --collect-only --write-stages -qq) || \
	  { grep -vE '^tests/.*: [0-9]+$$' <<<"$$said"; exit 1; }

# Made again when the lock or the project's metadata changes; pip leaves alone what is already right.
$(READY): requirements.lock pyproject.toml .python-version
	@$(call install,what the tests need: a minute or two)

$(DEMO_READY): $(DEMO) pyproject.toml
	@$(call install,what the demo needs: about ten seconds,--or-newer)

$(DOCS_READY): $(DOCS) pyproject.toml
	@$(call install,the tools that build the manual)

# Python compiles what is imported, and no more: that is a small part of what is installed.
define install
python=$$(.ci/find-python $(2)) && { [ -x $(BIN)/pip ] && [ "$$($(BIN)/python -V)" = "$$($$python -V)" ] || $$python -m venv --clear .venv; }
echo "== installing into .venv $(1)"
$(BIN)/python -m pip install --quiet --no-compile --require-hashes -r $<
$(BIN)/python -m pip install --quiet --no-deps --no-build-isolation --editable .
touch $@
endef
