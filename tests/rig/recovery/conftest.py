import itertools

import pytest

from tests.rig.api_server import start_api_server, start_controller_manager
from tests.rig.recovery.manifests import list_crds
from tests.rig.recovery.project import Project

_project_numbers = itertools.count(1)


@pytest.fixture(scope="package")
def server(tmp_path_factory):
    directory = tmp_path_factory.mktemp("api")
    # The server then looks up the endpoints of a webhook's Service, and never dials a cluster IP.
    with start_api_server(directory, "--enable-aggregator-routing") as (kubectl, etcd):
        # The garbage collector would need half a minute to notice kinds that are added after its start.
        kubectl.apply(*list_crds())
        kubectl("wait", "--for=condition=Established", "crd", "--all")
        with start_controller_manager(directory):
            yield kubectl, etcd


@pytest.fixture
def make_project(server, tmp_path, monkeypatch):
    """Makes namespaces for a user who never ran the program."""
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    return lambda: Project(*server, f"team-{next(_project_numbers)}", tmp_path)


@pytest.fixture
def project(make_project):
    return make_project()
