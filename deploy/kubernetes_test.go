// Package deploy checks the files beside it.
package deploy

import (
	"os"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"
)

// Every field of the manifests exists in Kubernetes, and the parts fit together.
func TestKubernetes(t *testing.T) {
	raw, err := os.ReadFile("kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(raw), "rendered-namespace") {
		t.Error("the manifest works only in the namespace that it was rendered for; use the pod's own")
	}
	var (
		clients, nodes corev1.Service
		budget         policyv1.PodDisruptionBudget
		members        corev1.ConfigMap
		set            appsv1.StatefulSet
		backups        corev1.PersistentVolumeClaim
		backup         batchv1.CronJob
	)
	objects := []any{&clients, &nodes, &budget, &members, &set, &backups, &backup, new(corev1.ConfigMap), new(batchv1.Job),
		new(corev1.ServiceAccount), new(rbacv1.Role), new(rbacv1.RoleBinding), new(batchv1.Job)}
	parts := strings.Split(string(raw), "\n---\n")
	if len(parts) != len(objects) {
		t.Fatalf("%d objects, want %d", len(parts), len(objects))
	}
	for i, part := range parts {
		if err := yaml.UnmarshalStrict([]byte(part), objects[i]); err != nil {
			t.Errorf("object %d: %v", i+1, err)
		}
	}
	if set.Spec.ServiceName != nodes.Name || nodes.Spec.ClusterIP != corev1.ClusterIPNone {
		t.Errorf("the nodes get no names from %q", set.Spec.ServiceName)
	}
	for key, value := range clients.Spec.Selector {
		if backup.Spec.JobTemplate.Spec.Template.Labels[key] == value {
			t.Errorf("the Service selects the pods of the backup job by %s=%s", key, value)
		}
	}
	labels := set.Spec.Template.Labels
	for what, selector := range map[string]map[string]string{
		"clients": clients.Spec.Selector, "nodes": nodes.Spec.Selector,
		"budget": budget.Spec.Selector.MatchLabels, "set": set.Spec.Selector.MatchLabels,
	} {
		for key, value := range selector {
			if labels[key] != value {
				t.Errorf("%s selects %s=%s, which no pod has", what, key, value)
			}
		}
	}
}
