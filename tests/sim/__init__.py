"""An OpenShift control plane in memory and in virtual time, on which the real procedures run.

``cluster.SimulatedCluster`` is the state and its rules, ``program.Etcdtui`` is one process of etcdtui that is
connected to it, and ``user.User`` answers its questions. Assert on the cluster, not on what etcdtui believes.

No rule may be more forgiving than the real system, and none is added to make a test pass.
"""
