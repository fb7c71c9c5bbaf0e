"""A fixed sample of the search, and its command line."""

from collections import Counter

import pytest

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.backup import needed_copies
from etcdtui.procedures.engine.conditions import CheckState
from etcdtui.procedures.engine.locking.locks import RunLocks
from tests.search.case import Case, Moment, parse_case
from tests.search.command_line import main
from tests.search.coverage import count_checks
from tests.search.generation import draw_case, draw_scene_case, draw_unprepared_case, list_sweep_cases
from tests.search.properties import Property
from tests.search.report import format_failure
from tests.search.scenes import SCENES
from tests.search.starts import STARTS
from tests.search.trial import Outcome

SEEDS_BY_TIER = {"quick": range(5), "ci": range(5, 40), "all": range(40, 440)}
UNPREPARED_SEEDS_BY_TIER = {"ci": range(750_000, 750_008), "all": range(750_008, 750_080)}
# CI runs a start like each of these, or the same one in tests/scenarios.
VARIANT_STARTS = {
    *("replace-unreachable", "replace-metal-new", "replace-metal-spare", "replace-metal-dead-bmc"),
    *("replace-external", "replace-two", "replace-half-set", "replace-half-none", "replace-half-agent"),
    *("exchange-none", "exchange-agent", "exchange-metal-new", "restore-working", "restore-again"),
    *("restore-survivor", "undo-quorum", "undo-outage", "rolling-drain"),
    *("enter-outage", "enter-lost", "enter-stale", "enter-moved", "enter-working"),
}
INTERRUPTED_EXCHANGES = {
    "old host had a debug pod": "exchange-api,4.16,3,api,resume,0,nothing:0:900:before:killed:0",
    "worker has the old host": "exchange-metal-new,4.16,3,ssh,abandon,5163,worker-waits:0:724:wait:away:0",
}
FOUND_BUGS = {
    "old Node that a restore by hand brings back": "replace-metal-new,4.19,3,api,undo,23122651,any-fault,"
    "ipv6,command-reply-lost:3:988:wait:killed:200,restored-by-hand:1:988:wait:killed:0,"
    "api-request-dropped:0:283:before:paused:0",
    "rollout that starts beside a hung voter": "repair-voting,4.16,3,ssh,resume,23121951,update=minor,"
    "backup-on-each-host,rollout-starts:0:974:decision:running:0",
    "late learner that a rollout restarts": "replace-machine,4.16,3,ssh,abandon,23120966,any-fault,"
    "slow-learner,ipv6,misleading-names,static-addresses,machine-created:0:487:planning:running:0,"
    "promotion-delayed:0:remove:before:running:1200",
    "outage that begins once the undo is planned": "undo-half-done,4.16,3,ssh,resume,23120302,booted,"
    "hosts-return,skips,slow-link",
    "snapshot of an abandoned undo": "undo-finished,4.16,3,ssh,resume,38,lagging,learner,hosts-return,"
    "fault-removed:2:540:question:paused:0,members-return:0:149:question:left:0,"
    "fault-stopped:2:300:command:paused:20,fault-chrony:1:706:command:running:0",
    "fourth voter that joined days ago": "replace-half-api,4.16,3,ssh,undo,9920541,login=none,saved=none,"
    "faults=lasting,leaves=declines,at=46,hours=72,returns=colleague",
    "undo that is declined after its preparation": "undo-half-done,4.19,3,ssh,resume,9900272,"
    "login=new-token,saved=none,leaves=declines,at=316,hours=336,later=stopped-member,restored-by-hand,"
    "hosts-return,no-backup",
    "quorum guard of an old restore beside a failed member": "restore-outage,4.19,5,ssh,resume,9720302,"
    "login=none,saved=none,leaves=by-hand,at=443,hours=336,later=stopped-majority,lagging",
    "restore that is taken over after a declined undo": "undo-half-done,4.19,3,ssh,resume,9720156,"
    "login=none,saved=outdated,faults=lasting,leaves=declines,at=373,hours=72,later=stopped-member,"
    "returns=colleague,lagging,hosts-return,slow-link",
    "writes during the snapshot": "enter-stale,4.16,5,ssh,resume,9710755,login=none,saved=outdated,"
    "faults=lasting,two-backups,restored-before,slow-link,fault-disk-full:3:0:planning:running:0,"
    "others-commit-and-fail:0:663:decision:running:200",
    "declined undo that keeps the lock": "undo-half-done,4.16,3,ssh,abandon,62,login=none,saved=outdated,"
    "faults=lasting,leaves=declines,at=942,hours=336,later=nospace,returns=colleague,lagging,chooses-host,"
    "restored-before,restored-by-hand,booted,hosts-return,skips",
    "host that returns beside an open restore": "restore-outage,4.19,3,ssh,abandon,112,login=new-token,"
    "backups=on-host,saved=none,faults=lasting,leaves=killed,at=341,later=stopped-member,returns=colleague,"
    "chooses-host",
    "drained node that returns as a fourth voter": "replace-half-none,4.22,3,ssh,resume,8820583,"
    "login=dead-balancer,saved=none,leaves=unattended,at=120,hours=72,later=stopped-majority,"
    "failing-installer",
    "undo beside damaged data that is newer": "restore-survivor,4.16,3,ssh,undo,8810700,"
    "login=new-token,backups=on-host,lagging,garbled,script-fails:0:562:decision:running:0",
    "only backup on an unsearched host": "replace-metal-same,4.19,3,api,resume,8450188,"
    "backups=on-host,faults=lasting,any-fault,failing-installer,clock-drifts:1:0:planning:running:0",
    "only backup on a half-replaced host": "replace-half-metal,4.22,3,api,resume,8700010,"
    "login=new-token,backups=on-host,saved=none,faults=lasting,leaves=declines,at=985,hours=336,"
    "later=stopped-majority,returns=colleague,ipv6,failing-installer,wrong-inspection",
    "takeover without data on any host": "enter-lost,4.16,3,ssh,resume,10820348,saved=none,leaves=killed,"
    "at=357,returns=colleague,kubeconfig=other-at-resume,power-cut",
    "learner beside hosts that must stay off": "enter-outage,4.19,5,ssh,abandon,10820980,backups=local,"
    "saved=none,faults=lasting,leaves=killed,at=155,hours=72,kubeconfig=other-at-resume,power-cut,"
    "learner,garbled",
    "lost host returns unseen": "replace-unreachable,4.16,3,ssh,undo,10821646,login=new-token,saved=none,"
    "faults=lasting,ipv6,long-names,fault-kubelet:3:0:planning:running:0,"
    "members-return:0:682:decision:running:0",
    "upload whose part is deleted": "enter-outage,4.19,3,ssh,resume,10831194,login=dead-balancer,"
    "backups=local,saved=outdated,faults=lasting,skips,booted,fault-kubelet:1:0:planning:running:0,"
    "member-crashes:1:79:before:running:20,successor-removed:0:79:before:left:0,"
    "host-backups-deleted:0:116:command:running:20,read-errors:0:538:question:away:200",
    "rollout that waits for quorum": "replace-half-set,4.19,3,ssh,resume,10831574,login=none,"
    "backups=in-store,saved=outdated,faults=lasting,any-fault,fault-kubelet:2:0:planning:running:0,"
    "fault-disk-full:2:0:planning:running:0,members-return:0:588:change:killed:0",
    "exchange closed without the API": "exchange-metal-new,4.22,3,ssh,resume,8710052,"
    "backups=on-host,saved=none,faults=lasting,leaves=killed,at=888,hours=72,"
    "kubeconfig=other-at-resume,skips,long-names,late-bmc-error",
    "restore by hand before a planned undo": "undo-half-done,4.16,3,ssh,undo,8470295,login=none,"
    "saved=none,faults=lasting,lagging,learner,slow-link,clock-drifts:3:0:planning:running:0,"
    "members-return:0:456:decision:running:0,restored-by-hand:3:466:decision:running:0",
    "colleague without SSH beside a declined run": "replace-machine,4.19,3,api,abandon,8461376,"
    "backups=local,saved=none,leaves=declines,at=803,hours=72,returns=colleague,long-names",
    "spare node without a Machine after days": "replace-half-agent,4.16,3,ssh,undo,8451880,"
    "login=new-token,saved=none,faults=lasting,leaves=by-hand,at=118,hours=72,later=nospace,"
    "returns=colleague,any-fault",
    "successor that has waited for weeks": "replace-half-api,4.22,3,ssh,resume,8451183,"
    "login=new-token,backups=in-store,saved=none,leaves=killed,at=126,hours=336,"
    "later=stopped-member,returns=colleague,slow-learner,skips",
    "guard left off before an approval": "replace-unreachable,4.14,3,api,undo,8450657,"
    "backups=local,saved=outdated,faults=lasting,leaves=by-hand,at=416,returns=colleague,ipv6,"
    "misleading-names,static-addresses",
    "restored rollout whose manifest was moved": "restore-outage,4.19,3,ssh,abandon,8450581,"
    "login=new-token,backups=local,saved=none,leaves=by-hand,at=164,hours=336,"
    "later=stopped-majority,lagging,chooses-host,booted",
    "earlier restore whose data is lost in a power cut": "enter-single,4.16,1,ssh,abandon,8430283,"
    "login=expired-token,backups=local,saved=none,faults=lasting,power-cut,restored-before,"
    "power-fails:0:439:planning:running:0",
    "guard off after a repair that takes no lock": "replace-external,4.19,3,api,resume,8420236,"
    "backups=local,saved=outdated,faults=lasting,leaves=unattended,at=201,hours=336,"
    "later=filling-disk,returns=colleague,slow-learner,skips",
    "undo as the only next step": "enter-outage,4.19,3,ssh,resume,8411156,login=none,saved=none,"
    "faults=lasting,lagging,garbled,clock-drifts:3:0:planning:running:0,"
    "read-errors:2:0:planning:running:0,host-off:1:606:change:paused:0",
    "guard left off by a run whose lock was broken": "repair-certificate,4.19,3,api,resume,8410856,"
    "login=new-token,backups=in-store,faults=lasting,leaves=quits,at=705,hours=72,"
    "later=stopped-member,returns=colleague,backup-on-each-host",
    "restart of a hung restore pod": "enter-stale,4.16,3,ssh,resume,8410150,login=none,"
    "backups=on-host,saved=none,faults=lasting,power-cut,clock-drifts:1:0:planning:running:0,"
    "fault-untrusted:1:88:question:killed:20,member-hangs-but-votes:3:468:before:paused:0,"
    "node-updates:2:585:question:killed:0,machines-deleted:0:344:planning:away:0",
    "routine defragmentation beside a stopped replacement": "replace-two,4.5,5,api,resume,8401936,"
    "saved=none,faults=lasting,any-fault,ipv6,read-errors:5:0:planning:running:0,"
    "api-reply-lost:0:407:before:running:20,disk-space-freed:0:91:wait:killed:200,"
    "learner-added:0:322:command:paused:0,second-etcdtui:0:576:question:cancelled:20",
    "host that was never confirmed to be off": "enter-outage,4.16,3,ssh,undo,8401291,"
    "login=new-token,faults=lasting,leaves=unattended,at=193,hours=72,later=stopped-majority,"
    "no-backup,chooses-host",
    "hidden step that starts a host that must stay off": "enter-lost,4.16,3,ssh,resume,8401513,"
    "login=expired-token,saved=outdated,faults=lasting,leaves=killed,at=354,hours=72,later=nospace,"
    "power-cut,skips",
    "learner that is not promoted during NOSPACE": "restore-survivor,4.16,3,ssh,resume,8401614,"
    "login=none,backups=on-host,leaves=unattended,at=599,hours=336,later=nospace,lagging,"
    "chooses-host",
    "redeployment of an old restore beside a failed member": "enter-lost,4.16,5,ssh,undo,8400642,"
    "login=none,backups=on-host,saved=outdated,faults=lasting,leaves=quits,at=994,hours=72,"
    "later=stopped-majority,returns=colleague,power-cut",
    "NOSPACE beside a restore pod": "enter-outage,4.16,3,ssh,undo,8420899,login=dead-balancer,"
    "backups=in-store,faults=lasting,leaves=unattended,at=621,later=nospace,power-cut,lagging,"
    "script-fails:0:raise:before:running:0",
    "NOSPACE beside a replacement of a host that is off": "replace-metal-same,4.19,3,ssh,resume,8421086,"
    "login=none,backups=in-store,saved=outdated,faults=lasting,leaves=killed,at=318,later=nospace,"
    "returns=colleague",
    "alarm hidden by a host that is cut off": "restore-survivor,4.16,3,ssh,abandon,8400784,"
    "login=none,backups=local,faults=lasting,leaves=by-hand,at=587,hours=336,later=nospace,"
    "restored-before,no-backup",
    "lost successor in a cluster of four": "exchange-api,4.14,4,api,resume,740343114,grown,"
    "successor-removed:0:744:decision:paused:0",
    "lock of an undone restore that stays on a full disk": "enter-outage,4.16,3,ssh,resume,780057,"
    "login=new-token,backups=on-host,faults=lasting,power-cut,restored-before,lagging,chooses-host,"
    "fault-kubelet:1:0:planning:running:0,fault-disk-full:3:545:change:paused:0",
    "old data that its pod archives after planning": "undo-outage,4.19,3,ssh,resume,7073,hosts-return",
    "unreadable database that is deleted later": "restore-outage,4.16,3,ssh,resume,2025,chooses-host,"
    "restored-by-hand,two-backups,fault-wiped:1:27:decision:paused:0",
    "one spare offered for two members": "replace-metal-spare,4.19,5,api,resume,23000993,"
    "host-off:4:23:before:paused:0,host-objects-deleted:0:7:command:away:20,"
    "locks-taken-during-outage:0:497:wait:running:0",
    "network data of a server that a worker has taken": "replace-metal-same,4.16,3,ssh,abandon,21000835,"
    "command-reply-lost:2:551:command:paused:20,machines-deleted:0:402:wait:left:0,"
    "nodes-deleted:0:442:before:paused:0",
    "renewed secrets of a Node that is given up": "replace-half-api,4.19,3,api,abandon,8400027,backups=local,"
    "saved=none,faults=lasting,no-member,read-errors:3:0:planning:running:0",
    "second machine for an unlinked host": "replace-half-agent,4.19,3,ssh,resume,21000288,"
    "member-damaged:2:722:question:running:0",
    "return to SSH between rare pings": "undo-half-done,4.16,3,ssh,resume,11009138,"
    "locks-taken-during-outage:0:879:wait:running:0,member-removed:0:941:command:running:200,"
    "nothing:0:72:before:running:0,machine-set-activated:0:184:before:running:0",
    "wait for a host whose Node was deleted": "replace-external,4.16,3,api,resume,11006100,"
    "member-damaged:2:726:question:paused:20,spare-registered:0:0:question:left:0,"
    "member-freezes:3:936:wait:running:0,installation-fails:0:398:question:killed:20",
    "lock on a successor with the old name": "replace-half-none,4.19,3,ssh,resume,10000241,"
    "host-backups-deleted:0:841:question:left:20,ssh-refused:3:380:question:running:0",
    "network data lost before it was saved": "replace-half-metal,4.19,3,ssh,resume,9000329,"
    "installation-fails:0:835:before:killed:20,host-objects-deleted:0:349:wait:running:0,"
    "all-backups-deleted:0:15:wait:paused:0",
    "host that boots before the removal": "replace-metal-same,4.16,3,api,resume,8001451,"
    "old-data-deleted:0:405:wait:running:0,installation-fails:0:775:wait:killed:20,"
    "members-return:0:40:command:killed:0,worker-waits:0:690:before:running:200",
    "old server that registers its Node again": "replace-external,4.16,3,api,resume,20001346,"
    "members-return:0:561:wait:paused:0",
    "Node of a former host with a running Machine": "replace-metal-same,4.16,3,api,resume,20001368,"
    "ssh-refused:3:391:planning:running:0,spare-registered:0:391:planning:killed:0,"
    "members-return:0:654:wait:left:200",
    "host whose Machine a restore forgot": "replace-machine,4.16,3,api,resume,20000214,"
    "member-damaged:1:627:command:killed:20,leader-changes:3:85:planning:running:0",
    "loss of the only restored host": "restore-quorum,4.19,3,ssh,undo,7001016,"
    "command-reply-lost:3:60:command:left:20,nothing:0:643:question:killed:0,"
    "old-data-deleted:3:158:command:running:200,host-off:3:644:question:running:200",
    "approval whose node was deleted": "csrs,4.16,3,ssh,resume,5004973,host-off:3:399:before:paused:0,"
    "members-return:0:259:command:paused:0,locks-taken:0:518:question:running:0,"
    "machines-deleted:0:518:question:away:0",
    "recovery host without a member": "undo-half-done,4.16,3,ssh,abandon,4004461,"
    "member-removed:0:21:command:running:200,old-data-deleted:0:532:question:away:200,"
    "old-data-deleted:3:483:command:killed:200",
    "restart of the quorum restore pod": "restore-quorum,4.19,5,ssh,resume,2004204,"
    "old-data-deleted:0:130:question:left:20,learner-added:0:91:command:paused:200,"
    "member-crashes:2:893:wait:killed:0",
    "prune without the cluster's ID": "prune,4.16,3,api,resume,1000168,nothing:0:468:command:running:20,"
    "member-freezes:2:468:command:away:0,nothing:0:30:wait:paused:0,api-refused:0:561:question:paused:0",
    "power-off under another run's locks": "replace-half-none,4.16,3,ssh,resume,734429180,"
    "locks-taken:0:222:change:killed:0",
    "defragmentation of two voters": "nospace,4.19,3,api,resume,1000642,"
    "command-dropped:2:329:command:running:0,member-removed:0:329:command:killed:0",
}
FOUND_WITH_USERS = {
    "lost host beside an expired certificate among five": "replace-machine,4.19,5,api,resume,23149279,"
    "faults=lasting,fault-expired:2:255:before:running:0",
    "stopped kubelet, expired certificate, unreadable data": "repair-certificate,4.16,3,ssh,resume,23147877,"
    "faults=lasting,fault-kubelet:3:0:planning:running:0,read-errors:3:0:planning:running:0",
    "stale API cache that meets a new token": "restore-quorum,4.19,3,ssh,resume,23146870,login=new-token,"
    "backups=in-store,saved=outdated,power-cut,members-return:0:end-api-servers:before:running:0,"
    "off-hosts-refuse-key:0:0:planning:running:0",
    "only backup on a host that is replaced in a rollout": "replace-external,4.19,5,api,resume,23145112,"
    "backups=on-host,any-fault,open-rollout",
    "hung voter beside two lost members": "replace-two,4.14,5,ssh,resume,20501241,login=none,"
    "backups=in-store,faults=lasting,ipv6,static-addresses,member-hangs-but-votes:3:296:planning:running:0",
    "hung voter that is one of two": "replace-half-set,4.22,3,ssh,abandon,23000378,login=none,"
    "backups=in-store,saved=none,faults=lasting,any-fault,ipv6,fault-kubelet:1:0:planning:running:0,"
    "old-data-deleted:0:437:command:away:0,member-hangs-but-votes:2:437:command:cancelled:0,"
    "power-fails:0:291:question:running:200",
    "two hung members, of which one leads": "repair-process,4.16,3,ssh,resume,23000257,login=none,"
    "backups=on-host,saved=none,faults=lasting,backup-on-each-host,skips,"
    "fault-kubelet:2:0:planning:running:0,member-hangs-but-votes:1:382:decision:running:0,"
    "fault-disk-almost-full:3:902:decision:running:0",
    "kubelet that would stop a needed voter": "enter-outage,4.16,3,ssh,abandon,23000814,login=none,"
    "backups=in-store,saved=none,faults=lasting,restored-before,learner,chooses-host,garbled,"
    "fault-kubelet:3:0:planning:running:0,host-off:2:140:command:running:0",
    "restore pod that restarts before the API is up": "enter-stale,4.19,3,ssh,abandon,23003390,"
    "backups=on-host,saved=none,no-backup,slow-link,command-reply-lost:2:74:question:away:20,"
    "second-etcdtui:0:74:question:away:20,power-fails:0:767:before:paused:20,host-off:1:415:before:away:0",
    "replacement beside a kubelet without its certificate": "csrs,4.16,5,ssh,abandon,23003398,"
    "login=new-token,backups=in-store,saved=none,faults=lasting,clock-drifts:2:0:planning:running:0,"
    "voter-removed:0:210:planning:paused:0",
    "saved ID of another cluster": "enter-lost,4.16,5,ssh,resume,8451522,backups=in-store,"
    "saved=outdated,faults=lasting,kubeconfig=other",
    "quorum guard that another machine's restore left off": "replace-restored-set,4.19,3,ssh,resume,821759,"
    "login=none,backups=on-host,saved=outdated,locks-taken:0:596:question:killed:0",
    "moved database beside an outdated member list": "enter-moved,4.19,3,ssh,resume,501,login=none,"
    "backups=on-host,saved=outdated",
    "cron backup that ends in the next minute": "enter-stale,4.19,3,ssh,resume,542,login=none,"
    "backups=on-host,saved=outdated,faults=lasting,power-cut,two-backups",
    "clock that falls behind after a cron backup": "restore-outage,4.16,3,ssh,resume,750088,"
    "login=new-token,backups=on-host,saved=none,faults=lasting,learner,chooses-host,two-backups,skips,"
    "clock-drifts:2:0:planning:running:0",
    "resume while no host answers": "enter-stale,4.19,3,ssh,undo,750101,backups=in-store,saved=none,"
    "faults=lasting,read-errors:2:0:planning:running:0,member-freezes:2:365:command:running:20,"
    "locks-taken-during-outage:0:255:command:killed:0",
    "stopped kubelet on a host whose data was moved": "undo-half-done,4.16,3,ssh,resume,750127,"
    "login=dead-balancer,saved=outdated,faults=lasting,restored-by-hand,hosts-return,no-backup,skips,"
    "fault-kubelet:3:0:planning:running:0,host-off:2:875:decision:running:0",
    "stopped kubelet of a learner": "enter-outage,4.19,3,ssh,resume,10910098,login=none,backups=in-store,"
    "faults=lasting,learner,chooses-host,booted,slow-link,fault-kubelet:1:0:planning:running:0",
    "certificate requests after an update from 4.5": "replace-machine,4.5,3,ssh,abandon,20500019,"
    "backups=in-store,faults=lasting,kubeconfig=other,update=minor,ipv6,died-in-update",
    "API manifests that an abandoned undo left aside": "undo-half-done,4.16,3,ssh,resume,20500601,"
    "login=dead-balancer,saved=outdated,faults=lasting,left-during-job,clock-drifts:1:0:planning:running:0,"
    "other-data-copied:0:stop-etcd:before:running:0",
    "newest backup with a copy that a restore found damaged": "restore-again,4.19,3,ssh,resume,20201263,"
    "login=dead-balancer,faults=lasting,update=minor,learner,booted,two-backups,slow-link,"
    "fault-disk-full:2:0:planning:running:0,host-off:2:20:before:left:200,"
    "backups-damaged:0:20:before:paused:0,fault-not-mounted:1:20:before:running:0,"
    "script-fails:0:161:question:killed:20",
    "old server that registers again before its Machine is deleted": "replace-metal-new,4.22,3,api,undo,"
    "20301513,saved=none,faults=lasting,any-fault,ipv6,misleading-names,wrong-inspection,"
    "fault-kubelet:2:0:planning:running:0,guard-turned-on:0:119:decision:paused:200,"
    "repaired-by-hand:0:569:change:paused:0",
    "every wait for the successor is skipped": "replace-external,4.16,3,ssh,resume,20301975,login=new-token,"
    "faults=lasting,any-fault,skips,ipv6,failing-installer,read-errors:3:0:planning:running:0,"
    "worker-waits:0:715:decision:paused:0",
    "restore pod that keeps crashing": "restore-quorum,4.19,3,ssh,undo,10920015,login=dead-balancer,"
    "saved=none,faults=lasting,leaves=unattended,at=958,hours=72,returns=colleague,lagging,booted,no-backup",
    "old cluster returns during an undo": "undo-outage,4.19,5,ssh,undo,20401081,backups=in-store,saved=none,"
    "faults=lasting,hosts-return,repaired-by-hand:0:404:change:running:0",
    "old member beside an interrupted restore, without SSH": "enter-outage,4.19,3,ssh,undo,20400964,"
    "backups=on-host,saved=outdated,faults=lasting,leaves=killed,at=566,kubeconfig=other-at-resume,"
    "two-backups,skips,slow-link",
    "open rollout after a repair has regained quorum": "exchange-metal-spare,4.12,4,api,resume,20500151,"
    "backups=on-host,faults=lasting,leaves=killed,at=647,later=stopped-majority,returns=colleague,"
    "slow-learner,ipv6,misleading-names,grown,late-bmc-error,wrong-inspection",
    "update beside the rollout after a removal": "replace-half-agent,4.12,3,api,resume,20501811,"
    "backups=local,saved=outdated,faults=lasting,update=patch,any-fault,ipv6,"
    "pool-updates:0:71:change:paused:0,member-crashes:2:865:change:left:0",
}
SLOW_FOUND_BUGS = {
    "two lost nodes of four": "replace-agent,4.22,4,ssh,resume,23142408,login=new-token,saved=none,"
    "faults=lasting,skips,grown,open-rollout,read-errors:4:0:planning:running:0,"
    "host-off:1:499:planning:running:0",
    "fourth node of an abandoned replacement": "replace-external,4.19,4,ssh,resume,23138154,skips,ipv6,grown,"
    "wrong-inspection,rollout-starts:0:266:before:running:0,script-hangs:0:352:wait:cancelled:0,"
    "local-backups-deleted:0:352:wait:running:0,fault-wal-missing:2:352:wait:running:0,"
    "pool-updates:0:500:wait:running:0",
    "outage before a surplus voter's removal": "replace-half-metal,4.14,3,ssh,abandon,23135854,"
    "timer-backs-up:0:300:decision:paused:0",
    "update that begins between the plan and its pause": "replace-half-agent,4.19,3,ssh,resume,23132443,"
    "any-fault,machine-created:0:244:decision:paused:0,pool-updates:0:389:decision:paused:0",
    "lost host that boots as it is replaced": "replace-machine-set,4.22,3,api,abandon,23126303,ipv6,"
    "failing-installer,long-names,members-return:0:294:decision:running:0,"
    "rollout-starts:0:299:planning:running:0",
    "restore's pause beside a missing fourth node": "replace-machine,4.19,4,ssh,resume,23127078,grown,"
    "command-reply-lost:2:319:before:running:0,member-damaged:2:35:question:away:0,"
    "member-removed:0:763:command:killed:0",
    "pause beside an off host that has no Node": "replace-half-none,4.14,3,ssh,resume,23122186,ipv6,"
    "failing-installer,fault-removed:1:298:before:cancelled:20,locks-taken-during-outage:0:239:before:away:0,"
    "restored-by-hand:2:218:question:killed:200",
    "backup on a host that lacks a static pod": "undo-survivor,4.16,3,ssh,undo,23015364,login=none,"
    "saved=outdated,leaves=killed,at=978,hours=72,later=nospace,returns=colleague,lagging,learner,"
    "chooses-host,hosts-return,slow-link",
    "deleted machine takes its node before the guard holds": "replace-half-set,4.22,3,ssh,undo,23014644,"
    "login=none,backups=on-host,saved=outdated,faults=lasting,fault-disk-full:3:0:planning:running:0,"
    "nothing:0:287:wait:away:20",
    "learner on the host that is to be powered off": "replace-half-api,4.19,3,api,resume,23014254,"
    "backups=on-host,saved=outdated,no-member,member-added-again:3:power-off:before:paused:0",
    "pause of a run that is resumed once its successor votes": "replace-crashing,4.16,3,api,undo,5206,"
    "backups=local,saved=outdated,leaves=declines,at=83,later=filling-disk,returns=colleague,skips,"
    "misleading-names,static-addresses,open-rollout",
    "abandoned beside a colleague's learner": "replace-half-api,4.16,3,ssh,resume,23010950,"
    "login=dead-balancer,backups=in-store,faults=lasting,no-member,"
    "member-added-again:3:power-off:before:paused:0",
    "pause that a colleague ends by abandoning": "exchange-none,4.16,3,ssh,resume,23010427,login=none,"
    "backups=local,saved=none,faults=lasting,leaves=unattended,at=762,hours=72,returns=colleague,"
    "update=minor,ipv6,long-names",
    "only member ignores its clients": "enter-lost,4.16,3,ssh,resume,23008423,login=dead-balancer,"
    "backups=local,saved=none,faults=lasting,power-cut,slow-link,read-errors:2:0:planning:running:0,"
    "member-hangs-but-votes:1:467:question:paused:0,api-refused:0:251:before:running:0",
    "certificate that no rollout can bring": "enter-stale,4.16,5,ssh,resume,20400155,login=none,"
    "backups=on-host,saved=none,faults=lasting,two-backups,ssh-refused:0:507:question:running:0,"
    "fault-wrong-name:2:507:question:away:0",
    "restarts on a host without a kubelet": "nospace,4.19,3,api,resume,9981919,backups=in-store,"
    "saved=none,faults=lasting,fault-kubelet:2:0:planning:running:0,"
    "member-keeps-restarting:2:defragment:before:paused:0",
    "prune while no host answers": "prune,4.19,3,ssh,resume,9981902,login=none,saved=outdated,"
    "faults=lasting,read-errors:2:0:planning:running:0,locks-taken-during-outage:0:862:before:running:20",
    "missing API servers beside a node update": "enter-working,4.16,3,ssh,undo,9970270,login=new-token,"
    "saved=outdated,faults=lasting,skips,slow-link,clock-drifts:3:0:planning:running:0,"
    "fault-disk-full:3:0:planning:running:0,node-updates:2:208:question:cancelled:20,"
    "api-request-dropped:0:245:question:running:0",
    "fourth voter without a node": "replace-half-agent,4.22,3,ssh,abandon,9950009,faults=lasting,"
    "leaves=killed,at=492,hours=72,returns=colleague",
    "colleague after a declined undo": "undo-half-done,4.19,3,ssh,resume,9941980,leaves=declines,at=76,"
    "returns=colleague,learner,chooses-host",
    "restored data that no client has seen": "restore-outage,4.16,3,ssh,abandon,9930198,faults=lasting,"
    "leaves=unattended,at=807,later=stopped-member,lagging",
    "lock of an abandoned restore on a host that was off": "enter-moved,4.16,3,ssh,undo,9931358,"
    "login=new-token,backups=on-host,saved=none,faults=lasting,power-cut,restored-before,script-leftovers,"
    "slow-link,read-errors:0:0:planning:running:0,host-off:3:954:change:running:0",
    "old member that returns beside a stopped restore": "undo-half-done,4.16,3,ssh,resume,1231202714,"
    "restored-before,no-backup,command-reply-lost:0:109:command:paused:200,"
    "members-return:0:567:before:running:200",
    "colleague's restore on a host that is taken to be off": "restore-outage,4.16,3,ssh,abandon,1231201196,"
    "restored-before,two-backups,restored-by-hand:1:131:decision:running:0",
    "older cluster's data beside unreadable old data": "undo-half-done,4.16,3,ssh,undo,1231201550,lagging,"
    "chooses-host,restored-by-hand,hosts-return,api-request-dropped:0:537:command:away:20,"
    "repaired-by-hand:0:537:command:away:200,guard-turned-on:0:21:planning:paused:0,"
    "repaired-by-hand:0:24:wait:killed:20",
    "Machine of a lost successor that the plan keeps": "exchange-metal-new,4.19,5,ssh,resume,1231172537,"
    "grown,voter-removed:0:864:decision:running:0,successor-removed:0:505:change:running:200",
    "secrets of a Ready node whose Machine is being deleted": "replace-half-api,4.16,3,ssh,resume,1231170864,"
    "slow-learner,ipv6,all-backups-deleted:0:743:decision:killed:200",
    "secrets of a surplus learner beside a failed voter": "replace-half-none,4.19,3,ssh,resume,1231161257,"
    "member-crashes:1:14:planning:paused:0,host-renamed:3:703:decision:left:0",
    "voter that fails before a surplus member's secrets": "replace-half-none,4.19,3,ssh,resume,1231161257,"
    "member-crashes:1:703:before:paused:200",
    "failed Machine of a voter whose successor was lost": "replace-half-agent,4.19,3,api,undo,1231161360,"
    "any-fault,failing-installer,successor-removed:0:192:before:left:20,read-errors:0:192:before:paused:0,"
    "nothing:0:425:before:left:20",
    "node without a member whose pod holds up the rollout": "replace-metal-new,4.16,5,ssh,resume,1231160109,"
    "wrong-inspection,fault-snap:2:216:wait:running:200",
    "voter that a grown cluster loses during an exchange": "exchange-metal-spare,4.22,4,api,resume,851818840,"
    "ipv6,long-names,grown,voter-removed:0:502:change:running:200",
    "learner and failed voter that wait for each other": "restore-survivor,4.16,5,ssh,resume,658911168,"
    "learner,repaired-by-hand:0:115:planning:left:0,members-return:0:724:planning:running:0",
    "restored host that is cut off during the undo": "undo-outage,4.19,3,ssh,abandon,658908920,learner,"
    "hosts-return,host-isolated:1:225:planning:left:0,learner-added:0:19:change:running:0",
    "Machine of a host that nobody has installed": "replace-half-agent,4.19,3,api,resume,658908381,skips,"
    "ipv6,members-return:0:818:decision:paused:0",
    "Machine that an abandoned retirement has left": "replace-half-agent,4.16,3,ssh,resume,658907327,"
    "any-fault,slow-learner,failing-installer,machine-created:0:711:command:away:200,"
    "disk-space-freed:1:577:command:paused:200,voter-removed:0:577:command:paused:0,"
    "fault-untrusted:2:396:wait:left:200",
    "crash loop that keeps a condition changing": "replace-half-metal,4.14,3,ssh,abandon,658906685,any-fault,"
    "skips,ipv6,wrong-inspection,member-crashes:2:873:change:killed:0",
    "restore of a cluster that lacks a member": "replace-machine,4.19,3,ssh,undo,658906942,any-fault,"
    "fault-diverged:2:563:wait:left:0,api-hangs:0:563:wait:away:20,ssh-refused:3:563:wait:away:0",
    "second failure after an abandoned replacement in a grown cluster": "replace-unreachable,4.12,5,ssh,"
    "undo,403927998,misleading-names,grown,fault-wiped:2:592:before:left:0",
    "installed server whose Node is deleted": "replace-metal-same,4.19,3,ssh,resume,734433588,any-fault,"
    "slow-learner,skips,members-return:0:828:decision:running:0,host-renamed:2:256:planning:running:0",
    "learner whose installer has run already": "replace-half-metal,4.16,3,ssh,resume,734426859,slow-learner",
    "voter that is removed at an exchange's question": "exchange-set,4.19,3,ssh,abandon,734425888,"
    "voter-removed:0:885:decision:paused:0",
    "successor that fails after it has joined": "exchange-set,4.19,3,ssh,resume,31000932,slow-learner,"
    "successor-removed:0:547:decision:running:0",
    "learner on a node without a Machine": "replace-half-api,4.16,3,ssh,resume,2100,no-member,"
    "member-added-again:3:power-off:before:paused:0",
    "repair of a restored member beside the old majority": "undo-outage,4.19,3,ssh,resume,15700,"
    "members-return:0:restore:before:paused:0",
    "damaged backups, and a restore that was never seen": "restore-outage,4.16,3,ssh,abandon,500079,lagging,"
    "restored-by-hand,two-backups,backups-damaged:0:490:planning:running:0",
    "restore pod whose data is wiped": "restore-outage,4.16,3,ssh,resume,500104,lagging,learner,"
    "fault-wiped:2:655:change:running:200",
    "restored member beside the old majority": "undo-outage,4.19,5,ssh,resume,6074,hosts-return,"
    "members-return:0:561:change:paused:200",
    "prune that is resumed after a restore": "prune,4.19,3,ssh,abandon,500294,"
    "host-isolated:1:923:command:away:0,restored-by-hand:2:423:command:killed:0,"
    "rollout-starts:0:287:before:away:20,repaired-by-hand:0:287:before:paused:200",
}


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=pytest.mark.tier(tier))
        for tier, seeds in SEEDS_BY_TIER.items()
        for seed in seeds
    ],
)
def test_procedure_with_seeded_events_has_every_property(trials, seed):
    result = trials.run(draw_case(seed))
    assert not result.signature, format_failure(result)


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=pytest.mark.tier(tier))
        for tier, seeds in UNPREPARED_SEEDS_BY_TIER.items()
        for seed in seeds
    ],
)
def test_procedure_with_a_seeded_user_has_every_property(trials, seed):
    result = trials.run(draw_unprepared_case(seed))
    assert not result.signature, format_failure(result)


@pytest.mark.parametrize(
    "case",
    [
        # A run that is left is followed by several more, which makes it slow.
        pytest.param(case, id=bug, marks=pytest.mark.tier("all" if "leaves=" in case else tier))
        for tier, bugs in (("ci", FOUND_BUGS), ("all", SLOW_FOUND_BUGS))
        for bug, case in bugs.items()
    ],
)
def test_case_that_found_a_bug_has_every_property(trials, case):
    result = trials.run(parse_case(case))
    assert not result.signature, format_failure(result)


@pytest.mark.tier("ci")
@pytest.mark.parametrize("bug", FOUND_WITH_USERS)
def test_case_of_an_unprepared_user_that_found_a_bug_is_safe_and_no_dead_end(trials, bug):
    result = trials.run(parse_case(FOUND_WITH_USERS[bug]))
    assert not result.signature and not result.correct_refusal, format_failure(result)
    assert not any("has no host named" in line for line in result.timeline)


@pytest.mark.tier("ci")
@pytest.mark.parametrize("situation", INTERRUPTED_EXCHANGES)
def test_exchange_that_is_resumed_after_the_old_host_has_left_finishes(trials, situation):
    result = trials.run(parse_case(INTERRUPTED_EXCHANGES[situation]))
    assert result.outcome is Outcome.FINISHED, format_failure(result)


@pytest.mark.tier("all")
def test_silent_host_that_has_joined_while_a_restore_was_stopped_gets_its_own_advice(trials):
    """It is no longer one to keep off. Its cure is at its console, which is beyond the simulated user."""
    case = (
        "restore-survivor,4.16,3,ssh,resume,23011929,login=none,backups=in-store,saved=outdated,"
        "faults=lasting,leaves=by-hand,at=806,hours=336,later=stopped-majority,returns=colleague,no-backup"
    )
    last_advice = [line for line in trials.run(parse_case(case)).timeline if "advice:" in line][-1]
    assert "node-down" in last_advice


@pytest.mark.tier("ci")
def test_restore_stops_if_etcd_answers_on_a_host_that_was_confirmed_to_be_off(trials):
    events = "machine-set-activated:0:108:question:left:20,leader-changes:1:359:before:running:0"
    result = trials.run(parse_case(f"restore-outage,4.16,3,ssh,resume,3005066,{events}"))
    assert result.outcome is Outcome.RECOVERED, result.timeline


@pytest.mark.tier("ci")
def test_undo_stops_if_the_restored_host_returns_after_it_was_confirmed_to_be_off(trials):
    result = trials.run(
        parse_case(
            "undo-half-done,4.16,5,ssh,resume,6008221,backup-on-each-host,host-off:1:24:planning:paused:200"
        )
    )
    assert not result.signature, format_failure(result)
    assert any("not from the restored cluster" in line for line in result.timeline)


@pytest.mark.parametrize(
    "start",
    [
        pytest.param(start, marks=pytest.mark.tier("all" if start in VARIANT_STARTS else "ci"))
        for start in STARTS
    ],
)
def test_procedure_without_events_finishes(trials, start):
    """Refusing everything would be safe too. Some variants of a start have faults that stop the run."""
    cases = (Case(start, STARTS[start].releases[-1], STARTS[start].sizes[0], seed=seed) for seed in range(4))
    assert any(trials.run(case).outcome is Outcome.FINISHED for case in cases)


@pytest.mark.tier("all")
@pytest.mark.parametrize(
    "scene",
    [scene for scene in SCENES if scene.condition],
    ids=lambda scene: f"{scene.start}: {scene.condition}",
)
def test_scene_makes_its_condition_refuse(trials, scene):
    for seed in range(8):
        with count_checks(counts := Counter()):
            result = trials.run(draw_scene_case(seed, scene))
        assert not result.signature, format_failure(result)
        if any(
            name == scene.condition and state not in (None, CheckState.HOLDS) for _, name, state in counts
        ):
            return
    pytest.fail("It never refused.")


@pytest.mark.parametrize(
    "event",
    [
        pytest.param("timer", marks=pytest.mark.tier("ci")),
        pytest.param("own-timer", marks=pytest.mark.tier("all")),
    ],
)
def test_pruning_that_ignores_a_restore_at_its_question_is_a_violation(trials, monkeypatch, event):
    case = parse_case(f"restore-working,4.19,3,ssh,resume,1,{event}-backs-up:0:begin:question:running:0")
    result = trials.run(case)
    assert result.outcome is Outcome.FINISHED, format_failure(result)
    monkeypatch.setattr(needed_copies, "list_open_runs", lambda view, runs: ())
    assert trials.run(case).signature.startswith(Property.KEPT_BACKUPS)


@pytest.mark.tier("ci")
def test_case_read_from_its_text_has_the_same_timeline(trials):
    case = draw_case(1, ["replace-machine"])
    assert trials.run(case) == trials.run(parse_case(str(case)))


@pytest.mark.tier("ci")
def test_sweep_has_each_event_before_each_step(trials):
    events = ["api-hangs", "locks-taken"]
    cases = list_sweep_cases(trials, 0, ["defragment"], events)
    assert len({(case.release, case.size, case.transport) for case in cases}) == 8
    cases = [case for case in cases if case.seed == cases[0].seed]
    count = trials.count_steps(cases[0])
    swept = [(o.event, o.moment, o.position * count // 1000) for case in cases for o in case.occurrences]
    assert sorted(swept) == [(event, Moment.BEFORE, index) for event in events for index in range(count)]


@pytest.mark.tier("ci")
def test_coverage_tells_conditions_that_refused_from_those_that_never_did(capsys):
    arguments = ["--seed", "0", "--runs", "6", "--procedure", "defragment", "--event", "member-crashes"]
    assert main([*arguments, "--prepared", "--coverage"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert "NEVER" not in next(line for line in lines if "member can pause" in line)
    assert "NEVER" in next(line for line in lines if "hosts off" in line)


@pytest.mark.tier("ci")
def test_violation_exits_with_1_and_prints_a_shrunk_case_that_fails_again(monkeypatch, capsys):
    arguments = ["--prepared", "--seed", "0", "--runs", "5", "--procedure", "leftovers", "--event", "locks"]
    assert main(arguments) == 0 and "runs/s" in capsys.readouterr().out
    monkeypatch.setattr(RunLocks, "acquire", lambda *args, **options: CheckResult(True, ""))
    assert main(arguments) == 1
    case = capsys.readouterr().out.partition("--replay ")[2].split()[0]
    assert len(parse_case(case).occurrences) == 1
    assert main(["--replay", case]) == 1 and "violated lock" in capsys.readouterr().out
