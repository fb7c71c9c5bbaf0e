"""What the reports of OpenShift's operators and of the kubelet mean."""
