"""Every object is accounted for, and the exit code and the messages agree with what happened."""

import json
import os
import pty
import re
import subprocess
from contextlib import suppress

import pytest

from tests.rig.driving import build_argv
from tests.rig.openshift import make_object
from tests.rig.recovery.manifests import (
    make_config_map,
    make_token_secret,
    make_webhook_configuration,
    make_workload,
)
from tests.rig.recovery.project import POLL_INTERVAL
from tests.support.objects import write_backup
from tests.support.waiting import poll_until

pytestmark = [pytest.mark.rig, pytest.mark.tier("ci")]

RIGHT_TO_LEFT_OVERRIDE = "\u202e"


def has_token(secret):
    return "token" in secret.get("data", {})


def test_token_secret_with_a_generated_name_is_created_or_named_as_left_out(project):
    name = "ci-token-x7k2p"
    project.apply(make_object("v1", "ServiceAccount", "ci"), make_token_secret(name, "ci"))
    project.wait_for(f"secret/{name}", has_token)
    project.back_up()
    project.delete(f"secret/{name}", "serviceaccount/ci")

    result = project.recover()

    exists = project.find(f"secret/{name}")
    assert exists or name in result.output
    assert result.outcomes[f"Secret {name}"] in (("created",) if exists else ("skipped", "failed"))


def test_account_called_deployer_and_its_token_are_created_where_no_controller_makes_it(project):
    project.apply(make_object("v1", "ServiceAccount", "deployer"), make_token_secret("login", "deployer"))
    project.wait_for("secret/login", has_token)
    project.back_up()
    project.delete("secret/login", "serviceaccount/deployer")

    result = project.recover()

    assert project.find("serviceaccount/deployer")
    project.wait_for("secret/login", has_token)
    assert result.code == 0
    assert result.outcomes["ServiceAccount deployer"] == result.outcomes["Secret login"] == "created"


def test_service_keeps_its_free_node_port_when_the_other_one_is_taken(project):
    def make_service(name, *node_ports):
        ports = [{"name": f"p{port}", "port": port, "nodePort": port} for port in node_ports]
        return make_object("v1", "Service", name, spec={"type": "NodePort", "ports": ports})

    taken, free = 30001, 30002  # the server picks such low ports last
    project.apply(make_service("web", taken, free))
    address = project.find("service/web")["spec"]["clusterIP"]
    project.back_up()
    project.delete("service/web")
    newer = make_service("newer", taken)
    newer["spec"]["clusterIP"] = "203.0.113.2"  # likewise, so it is not the address of web
    project.apply(newer)

    result = project.recover()

    spec = project.find("service/web")["spec"]
    first, second = (port["nodePort"] for port in spec["ports"])
    assert second == free and first != taken
    assert spec["clusterIP"] == address
    assert (result.code, result.outcomes["Service web"]) == (0, "created")


def encode_fields(fields):
    """Encode short strings as protobuf fields. All bytes stay below 128, so the result can be text."""
    return "".join(chr(number << 3 | 2) + chr(len(value)) + value for number, value in fields.items())


def test_object_that_is_created_without_an_unknown_field_gives_exit_code_1(project):
    metadata = encode_fields({1: "newer", 3: project.name})
    config_map = encode_fields({1: metadata, 2: encode_fields({1: "colour", 2: "blue"}), 15: "future"})
    value = "k8s\0" + encode_fields({1: encode_fields({1: "v1", 2: "ConfigMap"}), 2: config_map})
    key = f"/kubernetes.io/configmaps/{project.name}/newer"
    project.etcdctl("put", key, stdin=value)  # as a newer release would store it
    project.back_up()
    project.etcdctl("del", key)

    result = project.recover()

    assert project.find("configmap/newer")["data"] == {"colour": "blue"}
    assert result.code == 1
    assert "ConfigMap newer" in result.last_event["next"]


def test_webhook_that_refuses_its_own_deployment_is_named_with_its_failure_policy(project):
    deployment = make_workload("Deployment", "checker")
    service = make_object(
        "v1", "Service", "checker", spec={"selector": {"app": "checker"}, "ports": [{"port": 443}]}
    )
    project.apply(service, deployment)
    project.back_up()
    project.delete("deployment/checker", "service/checker")
    client = {"service": {"namespace": project.name, "name": "checker"}}
    project.apply(make_webhook_configuration("house-rules", project.name, client, "CREATE", "deployments"))
    poll_until(lambda: not project.try_to_create(deployment), interval=POLL_INTERVAL)

    result = project.recover()

    assert not project.find("deployment/checker")
    assert "house-rules" in result.output and "failurePolicy" in result.output
    assert "unknown whether" not in result.output
    assert result.code == 1
    assert (result.outcomes["Service checker"], result.outcomes["Deployment checker"]) == (
        "created",
        "failed",
    )


def test_result_lists_a_thousand_failed_objects_and_writes_large_numbers_in_one_way(project):
    own = {"namespace": project.name}
    objects = {f"configmaps/{project.name}/settings": make_config_map("settings", own)}
    for number in range(1000):
        gadget = make_object("unserved.example.com/v1", "Gadget", f"g{number}", own)
        objects[f"unserved.example.com/gadgets/{project.name}/g{number}"] = gadget
    project.backup.mkdir()
    write_backup(
        project.backup, {f"/kubernetes.io/{key}": json.dumps(o).encode() for key, o in objects.items()}
    )

    result = project.recover()

    sentence = result.last_event["sentence"]
    assert re.search(r"\b1,00[01]\b", sentence) and not re.search(r"\b100[01]\b", sentence)
    assert result.code == 1
    assert result.outcomes == {"ConfigMap settings": "created"} | {
        f"Gadget g{n}": "failed" for n in range(1000)
    }


def read_terminal_output(*args):
    ours, theirs = pty.openpty()
    output = b""
    with subprocess.Popen(build_argv(None, *args), stdout=theirs), open(ours, "rb", buffering=0) as terminal:
        os.close(theirs)
        with suppress(OSError):  # Linux reports the end of a terminal as an error
            while block := terminal.read(4096):
                output += block
    return output.decode()


def test_extract_escapes_a_right_to_left_override_on_a_terminal(project):
    project.apply(make_object("v1", "ConfigMap", "names", data={"file": f"a{RIGHT_TO_LEFT_OVERRIDE}b"}))
    project.back_up()

    output = read_terminal_output("extract", project.backup, "configmaps/names", "-n", project.name)

    assert RIGHT_TO_LEFT_OVERRIDE not in output
    assert "a\\u202eb" in output.lower()
