// Package kubernetes executes docs/kubeadm.md and docs/kubernetes.md with a real kube-apiserver.
// The tests play the kubelet: they start the commands of pods as processes, with paths moved into
// temporary directories and addresses moved to loopback ports. It also runs control planes
// and Kubernetes' storage tests as tenants of a cluster with placement.
//
// CONCLAVE_TEST_KUBERNETES names the directory of Kubernetes' programs, and
// CONCLAVE_TEST_DEPLOY_TOOLS that of Helm and rclone; `make test/compat/kubernetes` sets both.
// The tests need root, because kubeadm writes each node's files in a chroot.
package kubernetes
