"""What a host shows about its API server. None always means that something was not checked."""

from dataclasses import dataclass

from etcdtui.model.cluster.platform import Certificate
from etcdtui.model.cluster.probes.host_evidence import PodContainer

# From OpenShift 4.18, /readyz leaves out etcd, so this check is asked for separately.
ETCD_HEALTH_PATH = "/healthz/etcd"


@dataclass(frozen=True, slots=True)
class Readiness:
    """The result of an API server's health checks. ``message`` is the last line that oc printed."""

    is_ready: bool
    message: str = ""
    failed_checks: tuple[str, ...] = ()

    @property
    def hides_lost_etcd(self) -> bool:
        """Whether /readyz passes without etcd, so that load balancers keep using the server."""
        return ETCD_HEALTH_PATH in self.failed_checks

    @property
    def has_lost_etcd(self) -> bool:
        return self.hides_lost_etcd or any(check.startswith("etcd") for check in self.failed_checks)


@dataclass(frozen=True, slots=True)
class CertificateCheck:
    """A certificate, verified against the CA bundle of the side that has to accept it.

    ``error_code`` is openssl's, or 0. ``is_signer_at_fault`` means that the error is about the CA.
    """

    path: str
    ca_path: str
    not_after: float | None = None
    error_code: int = 0
    is_signer_at_fault: bool = False


@dataclass(frozen=True, slots=True)
class ApiServerInspection:
    """The kube-apiserver of one host. Times are in epoch seconds, by the host's clock."""

    host: str
    host_time: float
    has_manifest: bool | None = None
    containers: tuple[PodContainer, ...] | None = None  # the API server's latest runs, newest first
    setup_container: PodContainer | None = None
    local_readiness: Readiness | None = None
    balanced_readiness: Readiness | None = None  # at the cluster's external address
    client_certificate: CertificateCheck | None = None  # with which it logs in to etcd
    etcd_certificate: CertificateCheck | None = None  # which etcd presents to it
    serving_certificates: tuple[Certificate, ...] = ()
    internal_readiness: Readiness | None = None  # at the address that kubelets use
