package kubernetes

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
)

// This file turns a container into a process. Its file system is pods/POD/CONTAINER, in which each
// mount is a link to a volume.

// pod has the fields that are needed to run one.
type pod struct {
	Metadata struct {
		Name, Namespace, UID, DeletionTimestamp string
		Labels                                  map[string]string
	}
	Spec struct {
		NodeName, RestartPolicy, ServiceAccountName string
		InitContainers, Containers                  []container
		Volumes                                     []volume
	}
	ready bool
}

func (p *pod) url() string { return "pods/" + p.Metadata.Name }

type container struct {
	Name, Image string
	Command     []string
	EnvFrom     []struct{ ConfigMapRef struct{ Name string } }
	Env         []struct {
		Name, Value string
		ValueFrom   struct {
			FieldRef        struct{ FieldPath string }
			ConfigMapKeyRef *struct{ Key string } // of a ConfigMap in EnvFrom
		}
	}
	Ports []struct {
		Name          string
		ContainerPort int
	}
	Resources                                   struct{ Limits struct{ Memory string } }
	VolumeMounts                                []struct{ Name, MountPath, SubPath, SubPathExpr string }
	StartupProbe, LivenessProbe, ReadinessProbe *httpProbe
}

type httpProbe struct{ HTTPGet struct{ Path, Port string } }

type volume struct {
	Name                  string
	PersistentVolumeClaim *struct{ ClaimName string }
	CSI                   *struct{ VolumeAttributes map[string]string }
	ConfigMap             *struct{ Name string }
	Projected             *struct{ Sources []volume }
	// ServiceAccountToken is only in the sources of a projected volume.
	ServiceAccountToken *struct{ Path string }
	Secret              *struct {
		SecretName  string
		DefaultMode os.FileMode
	}
}

var containerPath = regexp.MustCompile(`(^|=)(/etc/|/var/|/backups|/scratch)`)

// command mounts a container's volumes and returns its command.
func (s *site) command(p *pod, c container) (*exec.Cmd, error) {
	root := filepath.Join(s.root, p.url(), c.Name)
	var variables []string
	expand := func(text string) string {
		text = strings.NewReplacer(variables...).Replace(text)
		return s.address(p.Metadata.Name, containerPath.ReplaceAllString(text, "${1}"+root+"${2}"))
	}
	if s.images[c.Image] == "" {
		return nil, fmt.Errorf("unknown image %s", c.Image)
	}
	// GOMEMLIMIT stands in for the cgroup. The root file system is read-only, so there is no TMPDIR.
	env := []string{"GOMEMLIMIT=" + c.Resources.Limits.Memory + "B", "HOME=" + root, "TMPDIR=" + filepath.Join(root, "none")}
	env = append(env, "CONCLAVE_BCRYPT_COST=4") // each command of the tests logs in
	var config struct{ Data map[string]string }
	for _, from := range c.EnvFrom {
		if err := s.call("GET", "configmaps/"+from.ConfigMapRef.Name, "", &config); err != nil {
			return nil, err
		}
		for key, value := range config.Data {
			env = append(env, key+"="+expand(value))
		}
	}
	fields := map[string]string{"metadata.name": p.Metadata.Name, "metadata.namespace": p.Metadata.Namespace}
	for key, value := range p.Metadata.Labels {
		fields["metadata.labels['"+key+"']"] = value
	}
	for _, v := range c.Env {
		value := expand(v.Value) + fields[v.ValueFrom.FieldRef.FieldPath]
		if ref := v.ValueFrom.ConfigMapKeyRef; ref != nil {
			if value = config.Data[ref.Key]; value == "" {
				continue
			}
		}
		env, variables = append(env, v.Name+"="+value), append(variables, "$("+v.Name+")", value)
	}

	err := os.RemoveAll(root)
	for _, v := range p.Spec.Volumes {
		dir, failure := s.provide(p, v)
		err = errors.Join(err, failure)
		for _, mount := range c.VolumeMounts {
			if target := filepath.Join(root, mount.MountPath); mount.Name == v.Name {
				source := filepath.Join(dir, mount.SubPath, expand(mount.SubPathExpr))
				err = errors.Join(err, os.MkdirAll(filepath.Dir(target), 0o700), os.Symlink(source, target))
			}
		}
	}
	cmd := &exec.Cmd{Path: s.images[c.Image], Env: env, Dir: root}
	if c.Command[0] == "sh" { // rclone's image has a shell
		cmd.Path, cmd.Env = "/bin/sh", append(env, "PATH="+filepath.Dir(cmd.Path)+":/usr/bin:/bin")
	}
	for _, word := range c.Command {
		cmd.Args = append(cmd.Args, expand(word))
	}
	forExec := strings.Join(env, "\x00") + "\x00" + cmd.Path
	return cmd, errors.Join(err, os.WriteFile(filepath.Join(s.root, p.url(), "exec"), []byte(forExec), 0o600))
}

// provide returns the directory of a volume.
func (s *site) provide(p *pod, v volume) (string, error) {
	if v.PersistentVolumeClaim != nil {
		return s.claim(v.PersistentVolumeClaim.ClaimName)
	}
	dir := filepath.Join(s.root, p.url(), "volumes", v.Name)
	err := os.MkdirAll(dir, 0o700)
	switch {
	case err != nil:
	case v.CSI != nil:
		err = s.issue(p, v.CSI.VolumeAttributes, dir)
	case v.Projected != nil:
		for _, source := range v.Projected.Sources {
			source.Name = v.Name
			_, failure := s.provide(p, source)
			err = errors.Join(err, failure)
		}
	case v.ServiceAccountToken != nil:
		var request struct{ Status struct{ Token string } }
		err = s.call("POST", "serviceaccounts/"+p.Spec.ServiceAccountName+"/token", "{}", &request)
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, v.ServiceAccountToken.Path), []byte(request.Status.Token), 0o600))
	case v.ConfigMap != nil:
		var config struct{ Data map[string]string }
		err = s.call("GET", "configmaps/"+v.ConfigMap.Name, "", &config)
		for file, content := range config.Data {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600))
		}
	case v.Secret != nil:
		var secret struct{ Data map[string][]byte }
		err = s.call("GET", "secrets/"+v.Secret.SecretName, "", &secret)
		for file, content := range secret.Data {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, file), content, v.Secret.DefaultMode))
		}
	}
	return dir, err
}

// claim returns the directory of a PersistentVolumeClaim, which starts like a new ext4 file system.
func (s *site) claim(name string) (string, error) {
	var claim struct{ Metadata struct{ UID string } }
	if err := s.call("GET", "persistentvolumeclaims/"+name, "", &claim); err != nil {
		return "", err
	}
	dir := filepath.Join(s.root, "claims", claim.Metadata.UID)
	return dir, os.MkdirAll(filepath.Join(dir, "lost+found"), 0o700)
}

// issue stands in for cert-manager's csi-driver. An Issuer is a directory from `conclave cert ca`.
func (s *site) issue(p *pod, attributes map[string]string, dir string) error {
	get := func(key string) string {
		return strings.ReplaceAll(attributes["csi.cert-manager.io/"+key], "${POD_NAME}", p.Metadata.Name)
	}
	list := func(text string) []string { return strings.FieldsFunc(text, func(r rune) bool { return r == ',' }) }
	duration, err := time.ParseDuration(get("duration"))
	if err != nil {
		return err
	}
	template := authority.Server(get("common-name"), list(get("dns-names")+","+get("ip-sans")), duration)
	template.ExtKeyUsage = nil
	for name, usage := range map[string]x509.ExtKeyUsage{"server auth": x509.ExtKeyUsageServerAuth, "client auth": x509.ExtKeyUsageClientAuth} {
		if strings.Contains(get("key-usages"), name) {
			template.ExtKeyUsage = append(template.ExtKeyUsage, usage)
		}
	}
	for _, text := range list(get("uri-sans")) {
		uri, err := url.ParseRequestURI(text)
		if err != nil {
			return err
		}
		template.URIs = append(template.URIs, uri)
	}
	issuer := filepath.Join(s.root, get("issuer-name"))
	ca, err := authority.Load(filepath.Join(issuer, "ca.pem"), filepath.Join(issuer, "ca-key.pem"))
	if err != nil {
		return err
	}
	pair, err := ca.Issue(template)
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700),
		os.Symlink(filepath.Join(issuer, "ca.pem"), filepath.Join(dir, get("ca-file"))),
		pair.Save(filepath.Join(dir, get("certificate-file")), filepath.Join(dir, get("privatekey-file"))))
}
