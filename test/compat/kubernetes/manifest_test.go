package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/launch"
	"github.com/conclavehq/conclave/test/manual"
)

// podSpec is the part of a pod that the test needs to run it.
type podSpec struct {
	Containers []struct {
		Command []string
		EnvFrom []struct{ ConfigMapRef struct{ Name string } }
		Env     []struct {
			Name, Value string
			ValueFrom   struct{ FieldRef struct{ FieldPath string } }
		}
		VolumeMounts []struct{ Name, MountPath string }
	}
	Volumes []struct {
		Name   string
		Secret struct {
			SecretName  string
			DefaultMode os.FileMode
		}
	}
}

// workloads runs the pods of deploy/kubernetes.yaml as the API server has them.
type workloads struct {
	*machine
	running map[string]*launch.Process
}

func (w *workloads) get(object string, into any) {
	w.t.Helper()
	if err := json.Unmarshal([]byte(w.run("kubectl get -o json "+object)), into); err != nil {
		w.t.Fatal(err)
	}
}

var podAddress = regexp.MustCompile(`(conclave(?:-\d)?|0\.0\.0\.0|127\.0\.0\.1)(?:\.conclave-nodes[\w.]*)?:(7400|7401|7403|2379)\b`)

// address moves the addresses in a text that a pod uses. The Service leads to the first pod.
func (w *workloads) address(pod, text string) string {
	return podAddress.ReplaceAllStringFunc(text, func(address string) string {
		parts := podAddress.FindStringSubmatch(address)
		switch host := parts[1]; {
		case host == "conclave":
			return w.ports.of("conclave-0:" + parts[2])
		case strings.HasPrefix(host, "conclave-"):
			return w.ports.of(host + ":" + parts[2])
		}
		return w.ports.of(pod + ":" + parts[2])
	})
}

// command has the API server admit a pod with the template of an object, mounts its volumes, and
// returns the command of its container.
func (w *workloads) command(name, object string) *exec.Cmd {
	w.t.Helper()
	var owner struct {
		Spec struct {
			Template struct{ Spec json.RawMessage }
		}
	}
	w.get(object, &owner)
	var spec podSpec
	if err := json.Unmarshal(owner.Spec.Template.Spec, &spec); err != nil {
		w.t.Fatal(err)
	}
	// A StatefulSet's controller adds the volume of its claim.
	admitted := string(owner.Spec.Template.Spec)
	if strings.HasPrefix(object, "statefulset") {
		admitted = regexp.MustCompile(`"volumes": *\[`).ReplaceAllString(admitted, `$0{"name":"data","persistentVolumeClaim":{"claimName":"data"}},`)
	}
	w.write("/pod.json", fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q},"spec":%s}`, name, admitted))
	w.run("kubectl create --dry-run=server --warnings-as-errors -f pod.json")

	container, root := spec.Containers[0], filepath.Join("/pods", name)
	var replace []string
	for _, mount := range container.VolumeMounts {
		replace = append(replace, mount.MountPath, filepath.Join(w.root, root, mount.MountPath))
		w.run("mkdir -p ." + filepath.Join(root, mount.MountPath))
		for _, volume := range spec.Volumes {
			if volume.Name != mount.Name || volume.Secret.SecretName == "" {
				continue
			}
			var secret struct{ Data map[string][]byte }
			w.get("secret/"+volume.Secret.SecretName, &secret)
			for file, content := range secret.Data {
				w.write(filepath.Join(root, mount.MountPath, file), string(content))
			}
			w.run(fmt.Sprintf("chmod %o .%s/*", volume.Secret.DefaultMode, filepath.Join(root, mount.MountPath)))
		}
	}
	env := launch.Environment()
	expand := func(text string) string { return w.address(name, strings.NewReplacer(replace...).Replace(text)) }
	for _, from := range container.EnvFrom {
		var config struct{ Data map[string]string }
		w.get("configmap/"+from.ConfigMapRef.Name, &config)
		for key, value := range config.Data {
			env = append(env, key+"="+expand(value))
		}
	}
	for _, v := range container.Env {
		value := expand(v.Value) + map[string]string{"metadata.name": name, "metadata.namespace": "conclave"}[v.ValueFrom.FieldRef.FieldPath]
		env, replace = append(env, v.Name+"="+value), append(replace, "$("+v.Name+")", value)
	}
	cmd := &exec.Cmd{Path: rig.Conclave.Path(w.t), Env: env, Dir: filepath.Join(w.root, root)}
	for _, word := range container.Command {
		cmd.Args = append(cmd.Args, expand(word))
	}
	w.write(filepath.Join(root, "env"), strings.Join(env, "\x00"))
	return cmd
}

// scale starts the pods of the StatefulSet that do not run, and returns their names.
func (w *workloads) scale() (started []string) {
	w.t.Helper()
	var set struct{ Spec struct{ Replicas int } }
	w.get("statefulset/conclave", &set)
	for i := range set.Spec.Replicas {
		name := "conclave-" + strconv.Itoa(i)
		if pod := w.running[name]; pod != nil && pod.Runs() {
			continue
		}
		pod, err := launch.Start(w.command(name, "statefulset/conclave"))
		if err != nil {
			w.t.Fatal(err)
		}
		w.t.Cleanup(pod.Kill)
		w.running[name], started = pod, append(started, name)
	}
	return started
}

func (w *workloads) ready(names []string) {
	w.t.Helper()
	for _, name := range names {
		probe(w.t, w.running[name], w.address(name, "http://0.0.0.0:7403/livez"))
		probe(w.t, w.running[name], w.address(name, "http://0.0.0.0:7403/readyz"))
	}
}

// kubectlExec makes `kubectl exec POD -- COMMAND` run the command with the pod's variables.
const kubectlExec = `kubectl() {
  if [ "$1" != exec ]; then command kubectl --warnings-as-errors "$@"; return; fi
  mapfile -d '' variables <"pods/$2/env"
  shift 3
  env "${variables[@]}" "PATH=$PATH" "$@"
}
`

func (w *workloads) step(commands string) string {
	w.t.Helper()
	// Certificates keep their host names; only addresses with a port move.
	return w.run(kubectlExec+w.address("", commands), "ROOT_PASSWORD=secret")
}

// voters waits until so many members vote.
func (w *workloads) voters(want int) {
	w.t.Helper()
	await(w.t, w.running["conclave-0"], func(context.Context) error {
		list := w.step("kubectl exec conclave-0 -- conclave --user root:secret member list")
		if strings.Count(list, "started") != want || strings.Contains(list, "joining") {
			return fmt.Errorf("members:\n%s", list)
		}
		return nil
	})
}

// A new kubeadm cluster on Conclave admits deploy/kubernetes.yaml, whose pods work.
func TestNewClusterAndManifest(t *testing.T) {
	all := newMachines(t, 3, manual.Blocks(t, "kubeadm.md", "Creating a cluster", 1)[0])
	form(all)
	wantPrograms(t, all, true)
	w := &workloads{machine: all[0], running: make(map[string]*launch.Process)}
	if err := os.Symlink(filepath.Join(manual.Root(t), "deploy"), filepath.Join(w.root, "deploy")); err != nil {
		t.Fatal(err)
	}
	const page = "kubernetes.md"
	install := manual.Blocks(t, page, "Installing", 2)
	w.step(install[0])
	w.run("kubectl create serviceaccount default") // no controller manager runs
	w.ready(w.scale())
	w.step(install[1])
	w.step(manual.Blocks(t, page, "Authentication", 1)[0])

	w.step(manual.Blocks(t, page, "Backups", 1)[0])
	if out, err := w.command("backup-now", "job/backup-now").CombinedOutput(); err != nil {
		t.Fatalf("the backup job: %v\n%s", err, out)
	}
	if status := w.run("conclave snapshot status -w json pods/backup-now/backups/*"); !strings.Contains(status, `"shards":3,`) {
		t.Errorf("the backup: %s", status)
	}

	w.step(manual.Blocks(t, page, "Scaling up and down", 1)[0])
	w.ready(w.scale())
	w.voters(4)

	w.running["conclave-2"].Kill()
	w.run("rm -r pods/conclave-2/var")
	w.scale()
	if code, err := w.running["conclave-2"].Wait(); code == 0 || err != nil {
		t.Fatalf("a pod with an empty volume: exit code %d, %v", code, err)
	}
	w.step(manual.Blocks(t, page, "Replacing a lost volume", 1)[0])
	w.ready(w.scale())
	w.voters(4)
	if out := w.step("kubectl exec conclave-2 -- conclave --user root:secret get greeting --consistency s"); !strings.Contains(out, "hello") {
		t.Errorf("the replaced node: %s", out)
	}
}
