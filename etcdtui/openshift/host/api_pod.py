"""Builds the script that inspects the API server of a host, and parses its output."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from etcdtui.errors import UnexpectedOutput
from etcdtui.model.cluster.platform import Certificate
from etcdtui.model.cluster.probes.api_server import (
    ETCD_HEALTH_PATH,
    ApiServerInspection,
    CertificateCheck,
    Readiness,
)
from etcdtui.model.cluster.probes.host_evidence import PodContainer
from etcdtui.openshift.host.failure_output import parse_container
from etcdtui.openshift.host.printed_values import get_first_line, group_by_keyword, parse_openssl_date
from etcdtui.openshift.host.probe_output import split_output
from etcdtui.openshift.host_oc import has_etcd_check_failed
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script
from etcdtui.text import sanitize

_SCRIPT = load_script("probe/api_pod")
_VERIFY_ERROR_PATTERN = re.compile(r"error (\d{1,4}) at (\d{1,2}) depth", re.ASCII)
_SERVING_PATTERN = re.compile(r"notAfter=(.*? GMT) (/.*)")
# The host's own credentials were rejected or are unusable, which says nothing about the server's readiness.
_LOGIN_ERROR_PATTERN = re.compile(
    r"Unauthorized|must be logged in|Forbidden|error loading config|invalid conf"
)

_Sections = Mapping[str, Sequence[str]]


def build_api_pod_script(layout: Layout, seconds: int, node: str) -> tuple[str, ...]:
    """Return the command that reads the API server's containers, certificates and readiness.

    etcd's certificate is named after ``node``, which may differ from the host's name, as on AWS.
    """
    return (
        *layout.sudo,
        "sh",
        "-c",
        _SCRIPT,
        "etcdtui-api-pod",
        str(seconds),
        f"{layout.resolve(layout.manifests)}/kube-apiserver-pod.yaml",
        layout.resolve(layout.resources),
        layout.resolve(layout.host_certificates),
        node,
    )


def parse_api_pod(stdout: bytes, host: str) -> ApiServerInspection:
    """Parse the script's output on ``host``. Raises UnexpectedOutput if it is missing or incomplete."""
    sections = group_by_keyword(split_output(stdout, "etcdtui api", host))
    date = get_first_line(sections, "date")
    if "end" not in sections or not re.fullmatch(r"[0-9]{1,12}", date):
        raise UnexpectedOutput(f"The API server on {host} cannot be inspected: the output is incomplete.")
    return ApiServerInspection(
        host=host,
        host_time=float(date),
        has_manifest={"yes": True, "no": False}.get(get_first_line(sections, "manifest")),
        containers=_parse_runs(sections, "kube-apiserver"),
        setup_container=next(iter(_parse_runs(sections, "setup") or ()), None),
        local_readiness=_parse_local_readiness(sections),
        balanced_readiness=_parse_readiness(sections, "lb-ext"),
        internal_readiness=_parse_readiness(sections, "lb-int"),
        client_certificate=_parse_certificate_check(sections, "client"),
        etcd_certificate=_parse_certificate_check(sections, "etcd"),
        serving_certificates=tuple(_parse_serving_certificates(sections)),
    )


def _parse_runs(sections: _Sections, name: str) -> tuple[PodContainer, ...] | None:
    if name not in sections.get("listed", ()):
        return None
    keys = (key for key in sections.get("container", ()) if key.startswith(f"{name}:"))
    return tuple(replace(parse_container(sections, key), name=name, is_init=name == "setup") for key in keys)


def _parse_local_readiness(sections: _Sections) -> Readiness | None:
    server, etcd = _parse_readiness(sections, "localhost"), _parse_readiness(sections, "etcd")
    if server and server.is_ready and etcd and has_etcd_check_failed(etcd.message):
        return Readiness(False, etcd.message, (ETCD_HEALTH_PATH,))
    return server


def _parse_readiness(sections: _Sections, kubeconfig: str) -> Readiness | None:
    status = get_first_line(sections, f"ready:{kubeconfig}-status")
    message = sanitize(get_first_line(sections, f"ready:{kubeconfig}"), 200)
    if status == "0":
        return Readiness(True)
    # Without a message, oc itself was too slow: it reports a timeout of its request.
    if not status or not message or _LOGIN_ERROR_PATTERN.search(message):
        return None
    lines = sections.get(f"failed:{kubeconfig}", ())
    checks = (sanitize(line.removeprefix("[-]").removesuffix(" failed"), 80) for line in lines)
    return Readiness(False, message, tuple(dict.fromkeys(checks)))


def _parse_certificate_check(sections: _Sections, keyword: str) -> CertificateCheck | None:
    path = get_first_line(sections, f"{keyword}-path")
    not_after = parse_openssl_date(get_first_line(sections, f"{keyword}-date").removeprefix("notAfter="))
    if not path or not_after is None:
        return None
    error = _VERIFY_ERROR_PATTERN.match(get_first_line(sections, f"{keyword}-error"))
    return CertificateCheck(
        sanitize(path, 300),
        sanitize(get_first_line(sections, f"{keyword}-ca"), 300),
        not_after,
        int(error[1]) if error else 0,
        is_signer_at_fault=error is not None and int(error[2]) > 0,
    )


def _parse_serving_certificates(sections: _Sections) -> Iterator[Certificate]:
    for match in filter(None, map(_SERVING_PATTERN.fullmatch, sections.get("serving", ()))):
        if (not_after := parse_openssl_date(match[1])) is not None:
            yield Certificate(sanitize(match[2], 300), not_after)
