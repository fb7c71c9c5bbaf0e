"""The simulated machine approver, which approves the certificate requests that a Machine vouches for.

Source: cluster-machine-approver, ``csr_check.go``: ``authorizeNodeClientCSR`` in release-4.5 and 5.0, and
``authorizeServingCertWithMachine`` in release-5.0. Renewals are not simulated.
"""

import base64
import warnings
from datetime import datetime

from cryptography import x509
from cryptography.x509.oid import NameOID

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import ChangeableStore, patch_object, read_field
from etcdtui.lab.object_store import CSRS, MACHINES, NODES
from etcdtui.lab.operators.provisioning.csrs import CLIENT_SIGNER
from etcdtui.lab.operators.provisioning.machines import get_node_name, list_addresses

MAX_MACHINE_AGE_SECONDS = 2 * 3600
MAX_CLOCK_SKEW_SECONDS = 10


def approve_requests(store: ChangeableStore) -> None:
    for csr in store.list(CSRS):
        if not read_field(csr, "status", "conditions") and _is_vouched_for(store, csr):
            approval = {"type": "Approved", "status": "True", "reason": "NodeCSRApprove"}
            patch_object(store, CSRS, csr, status={"conditions": [approval]})


def _is_vouched_for(store: ChangeableStore, csr: Document) -> bool:
    # The simulated cloud reports no DNS names, so its requests are always left to the user.
    machines = [machine for machine in store.list(MACHINES) if list_addresses(machine, "InternalDNS")]
    if not machines:
        return False
    warnings.filterwarnings("ignore", "Attribute's length must be")  # Kubernetes ignores X.509's limit
    request = x509.load_pem_x509_csr(base64.b64decode(csr["spec"]["request"]))
    common_name = request.subject.get_attributes_for_oid(NameOID.COMMON_NAME)[0].value
    node = str(common_name).removeprefix("system:node:")
    if csr["spec"]["signerName"] == CLIENT_SIGNER:
        machine = next((other for other in machines if node in list_addresses(other, "InternalDNS")), None)
        if machine is None or get_node_name(machine) or store.find(NODES, node):
            return False
        age = _read_creation_time(csr) - _read_creation_time(machine)
        return -MAX_CLOCK_SKEW_SECONDS <= age <= MAX_MACHINE_AGE_SECONDS
    names = request.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    requested = {str(name.value) for name in names}
    return any(
        requested <= set(list_addresses(machine, "InternalIP", "InternalDNS", "Hostname"))
        for machine in machines
        if get_node_name(machine) == node
    )


def _read_creation_time(document: Document) -> float:
    return datetime.fromisoformat(document["metadata"]["creationTimestamp"]).timestamp()
