package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Some tools do not ask the API, and expect a running container in the places where dockerd has it.
// These places are only links, which clean removes. The data root must not get any of dockerdNames.

// mountIDPath is the file in which cAdvisor looks for the name of a container's directory below overlay2.
func (e *Engine) mountIDPath(id string) string {
	return filepath.Join(e.config.Root, "image", "overlay2", "layerdb", "mounts", id, "mount-id")
}

// dockerDir holds hard links to a container's /etc/hosts and the like. Programs find their container's
// ID in /proc/self/mountinfo, behind "/docker/containers/" in the sources of these mounts.
func (e *Engine) dockerDir(id string) string {
	return filepath.Join(e.config.Root, "docker", "containers", id)
}

// showToCAdvisor only logs an error: the container runs without its metrics too.
func (e *Engine) showToCAdvisor(id string) {
	err := os.Symlink("upper", filepath.Join(e.dir(id), "diff"))
	if err == nil || errors.Is(err, fs.ErrExist) {
		err = os.MkdirAll(filepath.Dir(e.mountIDPath(id)), 0o700)
	}
	if err == nil {
		err = os.WriteFile(e.mountIDPath(id), []byte("../containers/"+id), 0o600)
	}
	if err != nil {
		e.config.Log.WithError(err).WithField("container", id).Warn("cAdvisor will not find the container")
	}
}

// inDockerDir returns another path of a file, or the same if it cannot be linked.
func (e *Engine) inDockerDir(id, path string) string {
	link := filepath.Join(e.dockerDir(id), filepath.Base(path))
	if os.MkdirAll(e.dockerDir(id), 0o710) != nil || os.Link(path, link) != nil {
		return path
	}
	return link
}

func (e *Engine) removeDockerLayout(id string) error {
	return errors.Join(os.RemoveAll(e.dockerDir(id)), os.RemoveAll(filepath.Dir(e.mountIDPath(id))))
}
