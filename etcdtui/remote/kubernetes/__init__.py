"""Access to the Kubernetes API as raw JSON, with the credentials of a kubeconfig."""
