"""The files of a must-gather, of oc adm inspect and of oc get. No I/O."""
