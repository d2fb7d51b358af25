// Package kubernetes tests the image and the Helm chart on a real Kubernetes. The pods are
// installed, reconfigured, restarted, deleted and scaled. Alerts keep firing throughout, and each
// must be notified once, except for the repeats that `tocsin help kubernetes` lists.
//
// Run the tests with `make test-kubernetes`, which starts the cluster with .ci/kubernetes.sh.
// They refuse to run anywhere else, so they never touch the cluster in your own kubeconfig.
package kubernetes
