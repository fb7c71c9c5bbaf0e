"""The names of a diagnosis's checks, which appear in JSON output, and how they are described to people.

A check with any other name tests the connection from the host of that name.
"""

from collections.abc import Sequence

from etcdtui.text import join_with_and

OWN_HOST_CHECK = "its own host"
EVIDENCE_CHECK = "the evidence on its host"
API_SERVER_CHECK = "the API server on its host"
MACHINE_CHECK = "its machine"
LOAD_CHECK = "the load of the hosts"
INVARIANTS_CHECK = "the checks of the whole cluster"

_DESCRIPTION_BY_CHECK = {
    OWN_HOST_CHECK: "the host inspection",
    EVIDENCE_CHECK: "the journal search",
    API_SERVER_CHECK: "the API server inspection",
    MACHINE_CHECK: "the Machine lookup",
    LOAD_CHECK: "the load measurement",
    INVARIANTS_CHECK: "the cluster health checks",
}


def describe_checks(names: Sequence[str]) -> str:
    """Describe checks as in "the host inspection and the connection test from node1"."""
    descriptions = [description for name, description in _DESCRIPTION_BY_CHECK.items() if name in names]
    if hosts := [name for name in names if name not in _DESCRIPTION_BY_CHECK]:
        noun = "test" if len(hosts) == 1 else "tests"
        descriptions.append(f"the connection {noun} from {join_with_and(hosts)}")
    return join_with_and(descriptions)
