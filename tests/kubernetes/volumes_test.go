//go:build linux

package kubernetes

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// containerSpec prepares the pod's volumes, and resolves its variables.
func (r *podRunner) containerSpec() (s containerSpec, err error) {
	security := r.Spec.SecurityContext
	s = containerSpec{
		Root:         filepath.Join(dir, r.network, "root"),
		Hostname:     r.Metadata.Name,
		ResolvConf:   resolvConf(r.Metadata.Namespace),
		User:         cmp.Or(security.RunAsUser, imageUser),
		Group:        cmp.Or(security.RunAsGroup, imageUser),
		ReadOnlyRoot: r.container.SecurityContext.ReadOnlyRootFilesystem,
	}
	s.Binary, s.Args = r.container.program()
	if s.Env, err = r.environment(); err != nil {
		return s, err
	}
	directories := map[string]string{}
	for _, v := range r.Spec.Volumes {
		if directories[v.Name], err = r.prepareVolume(v); err != nil {
			return s, fmt.Errorf("volume %s: %w", v.Name, err)
		}
	}
	for _, m := range r.container.VolumeMounts {
		s.Mounts = append(s.Mounts, mount{directories[m.Name], m.MountPath, m.ReadOnly})
	}
	return s, nil
}

// program returns what stands in for a container's image.
func (c container) program() (binary string, args []string) {
	switch {
	case strings.Contains(c.Image, "/echo-basic:"):
		return binaryOf("echo-basic"), nil
	case len(c.Command) > 0:
		return binaryOf(c.Command[0]), c.Args
	}
	return weirBinary(), c.Args
}

func (r *podRunner) environment() ([]string, error) {
	env := []string{"PATH=" + imagePath, "KUBERNETES_SERVICE_HOST=" + apiServiceIP, "KUBERNETES_SERVICE_PORT=443"}
	fields := map[string]string{"metadata.name": r.Metadata.Name, "metadata.namespace": r.Metadata.Namespace, "status.podIP": r.ip}
	for _, e := range r.container.Env {
		if ref := e.ValueFrom.FieldRef; ref != nil {
			e.Value = fields[ref.FieldPath]
		} else if ref := e.ValueFrom.SecretKeyRef; ref != nil {
			data, err := secretData(r.Metadata.Namespace, ref.Name)
			if err != nil {
				return nil, err
			}
			e.Value = string(data[ref.Key])
		}
		env = append(env, e.Name+"="+e.Value)
	}
	return env, nil
}

// prepareVolume returns the volume's directory. As under a kubelet, it belongs to root and the pod's fsGroup.
// Files get their content when the container starts, and no updates.
func (r *podRunner) prepareVolume(v volume) (string, error) {
	path := filepath.Join(dir, r.network, "volumes", v.Name)
	mode := os.FileMode(0o777)
	if claim := v.PersistentVolumeClaim; claim != nil {
		path = filepath.Join(dir, "claims", r.Metadata.Namespace, claim.ClaimName)
		mode = 0o775
	}
	files, fileMode, err := r.filesOf(v)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(path, mode); err != nil {
		return "", err
	}
	if err := os.Chown(path, 0, r.Spec.SecurityContext.FSGroup); err != nil {
		return "", err
	}
	if err := os.Chmod(path, mode|os.ModeSetgid); err != nil {
		return "", err
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(path, name), content, fileMode); err != nil {
			return "", err
		}
	}
	return path, nil
}

func (r *podRunner) filesOf(v volume) (files map[string][]byte, mode os.FileMode, err error) {
	namespace := r.Metadata.Namespace
	files = map[string][]byte{}
	switch {
	case v.Secret != nil:
		files, err = secretData(namespace, v.Secret.SecretName)
		return selectItems(files, v.Secret.Items), v.Secret.DefaultMode, err
	case v.ConfigMap != nil:
		var configMap struct{ Data map[string]string }
		err = call("GET", "/api/v1/namespaces/"+namespace+"/configmaps/"+v.ConfigMap.Name, nil, &configMap)
		for name, text := range configMap.Data {
			files[name] = []byte(text)
		}
		files = selectItems(files, v.ConfigMap.Items)
	case v.Projected != nil:
		var token string
		if token, err = accountToken(namespace, r.Spec.ServiceAccountName); err == nil {
			files["token"] = []byte(token)
			files["namespace"] = []byte(namespace)
			files["ca.crt"], err = os.ReadFile(certFile())
		}
	}
	return files, 0o644, err
}

func selectItems(files map[string][]byte, items []keyToPath) map[string][]byte {
	if items == nil {
		return files
	}
	selected := map[string][]byte{}
	for _, item := range items {
		selected[item.Path] = files[item.Key]
	}
	return selected
}
