package kubernetes

import (
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/test/rig/manual"
)

func helmEnv(t *testing.T) []string {
	home := t.TempDir()
	return []string{manual.Path(t, map[string]string{"helm": deployTool(t, "helm")}), "HOME=" + home, "KUBECONFIG=" + home + "/none"}
}

// The chart passes the linter, has the product's version, is complete when packaged, and is the source
// of deploy/kubernetes.yaml.
func TestChartFiles(t *testing.T) {
	manual.Run(t, manual.Root(t), append(helmEnv(t), "VERSION="+version.Version, "OPTIONS="+allOptions), `
		helm lint --strict deploy/helm --set auth.required=true
		(! helm template conclave deploy/helm 2>&1) | grep 'set auth.required'
		helm lint --strict deploy/helm -f <(echo "$OPTIONS")
		grep -x "appVersion: $VERSION" deploy/helm/Chart.yaml
		helm package deploy/helm --destination ~
		helm template conclave ~/conclave-$VERSION.tgz --set auth.required=true,monitoring.rules=true | grep ConclaveNoLeader
		deploy/render | diff deploy/kubernetes.yaml - # if they differ, run make manifest`)
}

func TestChartRejectsBadValues(t *testing.T) {
	env := helmEnv(t)
	for values, want := range map[string]string{
		"replica=3":                               "'replica' not allowed",
		"backup.offsite.remot=s3:b":               "'remot' not allowed",
		"replicas=0":                              "/replicas",
		"restore.file=f,clusterState=existing":    "needs new volumes",
		"fullnameOverride=Locks":                  "must start with a letter",
		"fullnameOverride=locks-":                 "not end with a dash",
		"enabled=false":                           "parent chart",
		"config.users.a.roles={b}":                "require auth.required",
		"config.user.a=b":                         "'user' not allowed",
		"auth.required=true,config=shop.yaml":     "--set-file config=FILE",
		"auth.required=true,config=user: x":       "unknown field",
		"outboxes.a.replicas=1":                   "'url'",
		"outboxes.a.url=mysql://u:SECRET-KEY@h/d": "passwordSecret",
		"clusterState=old":                        "'new', 'existing'",
		"resources.limits.memory=512m":            "/resources/limits/memory",
		"storage.size=10GB":                       "/storage/size",
		"storage.name=certificates":               "another volume",
		"backup.schedule=hourly":                  "/backup/schedule",
		"backup.keep=0":                           "/backup/keep",
		"placement.replicas=4":                    "3, 5, 7",
		"placement.enabled=true,replicas=2":       "add nodes first",
		"networkPolicy.clients[0].app=x":          "'app' not allowed",
		"image.repository=conclave:1":             "move it to image.tag",
		"extraArgs={--force-new-cluster}":         "remove --force-new-cluster",
		"tls.certManager.enabled=true":            "requires tls.certManager.issuer.name",
		"backup.encryptTo={AGE-SECRET-KEY-1X}":    "takes age public keys",
		"backup.offsite.remote=bucket":            "must be REMOTE:PATH",
		"backup.offsite.remote=s3://b":            "not a URL",
		"backup.offsite.remote=s3:b":              "requires backup.encryptTo",
		"restore.file=dir/file":                   "without a directory",
		"restore.file=file.age":                   "set restore.identitySecret",
		"restore.file=file":                       "requires clusterState=existing",
		"restore.file=f,forceNewCluster=c":        "set either",
		"forceNewCluster=conclave-3":              "from conclave-0 to conclave-2",
	} {
		out, err := manual.Try(t.Context(), manual.Root(t), env, "helm template conclave deploy/helm --set auth.required=false --set '"+values+"'")
		if err == nil || !strings.Contains(out, want) || strings.Contains(out, "SECRET-KEY") {
			t.Errorf("%s: %v, want a failure with %q:\n%s", values, err, want, out)
		}
	}
}

// The value config may be text, with anchors, and also the text of a values file.
func TestChartConfigAsText(t *testing.T) {
	manual.Run(t, manual.Root(t), helmEnv(t), `
		render() { helm template conclave deploy/helm --set auth.required=true --show-only templates/config.yaml "$@"; }
		echo 'config: {users: {a: {roles: [r]}, b: {roles: [r]}}}' >~/values
		printf -- '---\nx-user: &user {roles: [r]}\nusers: {a: *user, b: *user}\n' >~/file
		render -f ~/values >~/want
		render --set-file config=$HOME/file | diff ~/want -
		render --set-file config=$HOME/values | diff ~/want -
		cat ~/file ~/file >~/twice
		(! render --set-file config=$HOME/twice 2>&1) | grep 'second YAML document'`)
}

func TestChartAsADependency(t *testing.T) {
	manual.Run(t, manual.Root(t), append(helmEnv(t), "OPTIONS="+allOptions), `
		helm create ~/shop; mkdir -p ~/shop/charts; cp -rL deploy/helm ~/shop/charts/conclave; cd
		echo 'dependencies: [{name: conclave, version: ">0.0.0-0", condition: conclave.enabled}]' >>shop/Chart.yaml
		echo 'conclave: {auth: {required: true}}' >>shop/values.yaml
		(! helm template shop shop 2>&1) | grep 'set conclave.fullnameOverride=shop-conclave'
		helm template shop shop --set conclave.enabled=false | (! grep StatefulSet)
		helm template other shop --set conclave.enabled=true | grep 'serviceName: other-nodes'
		helm template other shop --set=conclave.podSecurityContext.{runAsUser,runAsGroup,fsGroup}=null | (! grep 65532)

		# With the longest name, the release's appears nowhere, and all names fit into a label.
		name=$(printf 'n%.0s' {1..40})
		for values in auth.required=true,outboxes.fifteen-letters.url=mysql://h/d replicas=100,restore.file=f,storage.name=s; do
			helm template unused shop/charts/conclave -f <(echo "$OPTIONS") --set "fullnameOverride=$name,clusterState=existing,$values" |
				(! grep -E "unused|name: $name[a-z0-9-]{24}")
		done
		(! helm template x shop/charts/conclave --set auth.required=true,fullnameOverride=n$name 2>&1) | grep 'at most 40'`)
}
