"""The sources that can be withheld from one process of etcdtui, and the ways in which that happens."""

import math
from dataclasses import dataclass
from enum import StrEnum

from etcdtui import errors
from etcdtui.model.cluster.platform_facts import ApiPart


class Source(StrEnum):
    API = "api"
    PART = "part"  # of the API
    SSH = "ssh"  # without a name, to all hosts
    FACTS = "facts"  # of a host, with its lock, manifests and backups
    PROBE = "probe"  # of a member
    LOG = "log"  # of a member's containers
    ENDPOINT = "endpoint"  # etcdtui cannot query the member, whatever its state
    LOCATION = "location"  # of backups


class Way(StrEnum):
    PENDING = "pending"  # it has not answered yet
    OUTDATED = "outdated"  # it answered in an earlier state, and has been silent since
    FAILED = "failed"
    FORBIDDEN = "forbidden"


@dataclass(frozen=True)
class Withheld:
    """``name`` is the part, host or location. A pending source answers ``seconds`` after the start."""

    source: Source
    name: str
    way: Way
    seconds: float = math.inf

    @property
    def is_silent(self):
        return self.way in (Way.PENDING, Way.OUTDATED)

    @property
    def subject(self):
        return f"{self.source}:{self.name}" if self.name else str(self.source)

    def __str__(self):
        delay = "" if self.seconds == math.inf else f":{self.seconds:g}"
        return f"{self.subject}={self.way}{delay}"

    def make_error(self):
        """Return what a request gets: at once, or at its timeout if the source is silent."""
        if self.is_silent:
            timeout = errors.RequestTimedOut if self.source in (Source.API, Source.PART) else errors.TimedOut
            return timeout(f"{self.subject} did not respond in time.")
        failed, forbidden = _ERROR_TYPES[self.source]
        return (failed if self.way is Way.FAILED else forbidden)(f"The request to {self.subject} has failed.")


_ERROR_TYPES = {
    Source.API: (errors.ConnectionRefused, errors.Forbidden),
    Source.PART: (errors.UnexpectedOutput, errors.Forbidden),
    Source.SSH: (errors.Unreachable, errors.AuthFailed),
    Source.FACTS: (errors.UnexpectedOutput, errors.SudoRefused),
    Source.PROBE: (errors.ConnectionDropped, errors.SudoRefused),
    Source.ENDPOINT: (errors.EtcdTuiError, errors.ClientCertificateInvalid),
    Source.LOCATION: (errors.Unreachable, errors.Forbidden),
}
_PLURAL_BY_PART = {
    ApiPart.NODES: "nodes",
    ApiPart.ETCD_OPERATOR: "etcds",
    ApiPart.PODS: "pods",
    ApiPart.VERSION: "clusterversions",
    ApiPart.OPERATORS: "clusteroperators",
    ApiPart.POOLS: "machineconfigpools",
    ApiPart.MACHINES: "machines",
    ApiPart.MACHINE_SET: "controlplanemachinesets",
    ApiPart.CSR_NODES: "certificatesigningrequests",
    ApiPart.ENDPOINTS: "etcd-endpoints",
    ApiPart.REVISION_VOTERS: "configmaps",
    ApiPart.LEASE_RENEWED: "leases",
    ApiPart.TOPOLOGY: "infrastructures",
}


def parse_withheld(text):
    """Read what ``str`` makes of it, such as "part:nodes=pending:11". Raises ValueError."""
    subject, manner = text.split("=")
    (source, _, name), (way, _, seconds) = subject.partition(":"), manner.partition(":")
    return Withheld(Source(source), name, Way(way), float(seconds or math.inf))


def find_withheld(withheld, source, name=""):
    """Return the item that withholds this source, or None."""
    return next((item for item in withheld if item.source is source and item.name in (name, "")), None)


def find_withheld_part(withheld, part):
    return find_withheld(withheld, Source.API) or find_withheld(withheld, Source.PART, part)


def find_withheld_path(withheld, path):
    segments = path.split("/")
    part = next((part for part, plural in _PLURAL_BY_PART.items() if plural in segments), "other")
    return find_withheld_part(withheld, part)
