"""A workload starts only with its old data, unless the user accepts new volumes."""

import pytest

from tests.rig.recovery.manifests import make_claim, make_config_map, make_volume, make_workload

pytestmark = [pytest.mark.rig, pytest.mark.tier("ci")]

CLAIM = "data-db-0"


def install_database(project, policy):
    """Install a StatefulSet with one volume, back it up, and return the volume's name."""
    template = make_claim("data", project.name)
    project.apply(
        make_volume(f"{project.name}-old", project.name, policy),
        make_config_map("settings"),
        make_workload("StatefulSet", "db", volumeClaimTemplates=[template]),
    )
    volume = project.wait_until_bound(CLAIM)
    project.wait_for("pod/db-0")
    project.back_up()
    return volume


def delete_database(project, volume):
    project.delete("statefulset/db", "configmap/settings")
    project.delete(f"pvc/{CLAIM}")
    project.wait_for(f"pv/{volume}", lambda found: found["status"]["phase"] == "Released")


def add_empty_volume(project):
    """Add the volume that a provisioner would make for a new claim, and return its name."""
    name = f"{project.name}-new"
    project.apply(make_volume(name, project.name, "Delete"))
    project.wait_for(f"pv/{name}", lambda found: found["status"]["phase"] == "Available")
    return name


def test_stateful_set_is_held_back_until_its_released_volume_is_retained(project):
    volume = install_database(project, "Delete")
    delete_database(project, volume)
    add_empty_volume(project)

    first = project.recover()

    assert not project.find("statefulset/db")
    assert not project.find(f"pvc/{CLAIM}")
    assert first.code == 1 and "Retain" in first.output
    assert first.outcomes["ConfigMap settings"] == "created"
    assert first.outcomes[f"PersistentVolumeClaim {CLAIM}"] in ("skipped", "failed")
    assert first.outcomes["StatefulSet db"] in ("skipped", "failed")

    project.patch(f"pv/{volume}", {"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    second = project.recover()

    assert project.wait_until_bound(CLAIM) == volume
    assert second.code == 0
    assert (second.outcomes["StatefulSet db"], second.outcomes["Pod db-0"]) == ("created", "recreated")


def test_live_claim_on_another_volume_is_reported_and_holds_back_its_workload(project):
    old_volume = install_database(project, "Retain")
    delete_database(project, old_volume)
    new_volume = add_empty_volume(project)
    project.apply(make_claim(CLAIM, project.name), manager="gitops")
    assert project.wait_until_bound(CLAIM) == new_volume

    assert project.plan().list_remarks(old_volume, new_volume)
    result = project.recover()

    assert not project.find("statefulset/db")
    assert project.wait_until_bound(CLAIM) == new_volume
    assert result.code == 1
    assert result.outcomes["StatefulSet db"] in ("skipped", "failed")


def test_application_that_was_reinstalled_on_another_volume_is_not_reported_as_complete(project):
    old_volume = install_database(project, "Retain")
    delete_database(project, old_volume)
    new_volume = add_empty_volume(project)
    database = make_workload("StatefulSet", "db", volumeClaimTemplates=[make_claim("data", project.name)])
    project.apply(make_config_map("settings"), database, manager="gitops")
    assert project.wait_until_bound(CLAIM) == new_volume
    project.wait_for("pod/db-0")

    result = project.recover()

    assert result.code == 2
    assert old_volume in result.output and new_volume in result.output


def test_deleted_volume_with_the_policy_retain_is_created_from_the_backup(project):
    volume = install_database(project, "Retain")
    project.delete_namespace()
    project.delete(f"pv/{volume}")
    add_empty_volume(project)

    result = project.recover()

    assert project.wait_until_bound(CLAIM) == volume
    assert project.find(f"pv/{volume}")["spec"]["csi"]["volumeHandle"] == volume
    assert result.code == 0
    expected = {
        f"Namespace {project.name}": "created",
        f"PersistentVolume {volume}": "created",
        f"PersistentVolumeClaim {CLAIM}": "created",
        "StatefulSet db": "created",
        "Pod db-0": "recreated",
    }
    assert {name: result.outcomes.get(name) for name in expected} == expected


def test_deployment_whose_disk_is_gone_starts_only_if_new_volumes_are_allowed(project):
    project.apply(
        make_volume(f"{project.name}-old", project.name, "Delete"),
        make_claim("uploads", project.name),
        make_workload("Deployment", "files", claim="uploads"),
        make_workload("Deployment", "web"),
    )
    old_volume = project.wait_until_bound("uploads")
    project.back_up()
    project.delete("deployment/files", "deployment/web", "pvc/uploads", f"pv/{old_volume}")
    new_volume = add_empty_volume(project)

    cautious = project.recover()

    assert not project.find("deployment/files")
    assert not project.find("pvc/uploads")
    assert project.find("deployment/web")
    assert cautious.code == 1 and "--allow-new-volumes" in cautious.output

    allowed = project.recover("--allow-new-volumes")

    assert project.find("deployment/files")
    assert project.wait_until_bound("uploads") == new_volume
    assert not project.find(f"pv/{old_volume}")
    assert allowed.code == 1
    assert allowed.outcomes["Deployment files"] == "created"


@pytest.mark.tier("all")
def test_claims_are_refused_if_kubernetes_would_not_bind_them(project):
    differences = {
        "size": {"capacity": {"storage": "1G"}},
        "access": {"accessModes": ["ReadOnlyMany"]},
        "class": {"storageClassName": "other"},
        "mode": {"volumeMode": "Block"},
        "attributes": {"volumeAttributesClassName": "fast"},
        "larger": {"capacity": {"storage": "1025Mi"}},
    }
    mismatches = sorted(differences.keys() - {"larger"})
    volumes, claims = [], []
    for name, difference in differences.items():
        volumes.append(make_volume(f"{project.name}-{name}", project.name, "Retain"))
        volumes[-1]["spec"] |= difference
        claims.append(make_claim(name, project.name))
        claims[-1]["spec"]["volumeName"] = f"{project.name}-{name}"
    project.apply(*volumes)
    project.wait_for(f"pv/{project.name}-larger", lambda found: found["status"]["phase"] == "Available")
    project.apply(*claims)

    def list_rejected(events):
        rejections = (event for event in events["items"] if event["reason"] == "VolumeMismatch")
        return sorted({event["involvedObject"]["name"] for event in rejections})

    project.wait_for("events", lambda events: list_rejected(events) == mismatches)
    project.wait_until_bound("larger")
    project.back_up()
    pending = project.recover()
    assert pending.code == 2 and "Pending" in pending.output
    project.delete("pvc", "--all")
    project.patch(f"pv/{project.name}-larger", {"spec": {"claimRef": None}})

    first = project.recover()

    (refused,) = (group for group in first.last_event["objects"] if group["reason"] == "volume-mismatch")
    assert refused["names"] == [f"PersistentVolumeClaim {name}" for name in mismatches]
    assert first.code == 1 and project.find("pvc/larger")["status"]["phase"] == "Bound"

    for name in mismatches:
        project.patch(
            f"pv/{project.name}-{name}", {"spec": {"claimRef": {"namespace": project.name, "name": name}}}
        )

    assert project.recover().outcomes["PersistentVolumeClaim mode"] == "failed"
    assert [claim["status"]["phase"] for claim in project.find("pvc")["items"]] == ["Bound"] * (
        len(claims) - 1
    )
