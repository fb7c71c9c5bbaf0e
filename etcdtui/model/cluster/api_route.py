"""Through whose credentials the Kubernetes API is used: the user's login, or a host's own oc."""

from dataclasses import dataclass

from etcdtui.model.sources.failures import SourceFailure

HOST_IDENTITY = "system:admin"  # the user in every node's kubeconfig


@dataclass(frozen=True, slots=True)
class ApiRoute:
    """The defaults describe a login for which no host stands in."""

    has_login: bool = True  # whether a kubeconfig is configured
    allows_hosts: bool = False  # the setting host_api
    host: str = ""  # the host whose oc is in use
    login_problem: SourceFailure | None = None  # why the login is not in use, while a host is
    # Why the hosts must not stand in for this login, as a clause.
    restriction: str = ""
    uses_token: bool = False  # the login has no client certificate, so a restore may end it

    @property
    def user(self) -> str:
        return HOST_IDENTITY if self.host or not self.has_login else "your login"

    def describe_identity(self) -> str:
        """Say as whom a procedure will use the API."""
        if self.host:
            reason = ", while your login fails" if self.has_login else ""
            return f"as {HOST_IDENTITY} via {self.host}{reason}"
        if not self.has_login:
            return f"as {HOST_IDENTITY} via a node's oc"
        if self.restriction or not self.allows_hosts:
            return "with your login only"
        return f"with your login, or as {HOST_IDENTITY} via a node if it fails"
