package vm

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/quote"
	"github.com/corebox-os/corebox/pkg/vm"
)

// tour returns commands to try on the host, which work when pasted.
func tour(s *vm.Set, ready vm.Ready, settings vm.Settings, attached bool) string {
	var text strings.Builder
	topic := func(label string, lines ...string) {
		fmt.Fprintf(&text, "  %-9s %s\n", label, strings.Join(lines, "\n"+strings.Repeat(" ", 12)))
	}
	command, config, ports := self()+" vm", shown(s.SSHConfig()), ready.Nodes[0].Ports
	fmt.Fprintf(&text, "\n%s\n", table(ready.Nodes))
	if usual, _ := vm.DefaultDir(); s.Dir != usual && os.Getenv(dirVariable) == "" {
		topic("first", "export "+dirVariable+"="+quote.Needed(s.Dir))
	}
	topic("ssh", command+" ssh", "scp -F "+config+" FILE node1:")
	switch {
	case ready.Cluster:
		other := ready.Nodes[min(1, len(ready.Nodes)-1)].Name
		topic("cluster", command+" ssh node1 sudo nodectl nodes", command+" ssh node1 sudo kvctl put /message hello", command+" ssh "+other+" sudo kvctl get /message")
	case ready.Development:
		url := fmt.Sprintf("http://127.0.0.1:%d/v2/keys/message", ports[2379])
		topic("store", "curl -X PUT "+url+" -d value=hello", "curl "+url, fmt.Sprintf("etcdctl --endpoints 127.0.0.1:%d get /message", ports[2379]))
	default:
		topic("store", command+" ssh kvctl put /message hello", command+" ssh curl -s localhost:2379/v2/keys/message")
	}
	docker := []string{"export DOCKER_HOST=unix://$(mktemp -d)/docker.sock", "ssh -F " + config + " -fNL ${DOCKER_HOST#unix://}:/run/docker.sock node1"}
	archive := filepath.Join(filepath.Dir(settings.Image), "container.tar")
	if _, err := os.Stat(archive); err == nil {
		topic("docker", append(docker, "docker load -i "+shown(archive), "docker run --rm corebox uname -a")...)
	} else {
		topic("docker", append(docker, "docker info")...)
	}
	topic("port 80", fmt.Sprintf("http://127.0.0.1:%d/", ports[80]))
	if attached {
		topic("console", "here; ctrl-a x shuts down and keeps the disk, ctrl-a d detaches")
	} else {
		topic("stop", command+" down")
	}
	topic("delete", command+" destroy")
	return text.String() + "\n"
}

func notes(ready vm.Ready) string {
	var text string
	for _, note := range ready.Notes {
		text += note + "\n"
	}
	return text
}

// self returns how to call this binary.
func self() string {
	binary, err := os.Executable()
	if err != nil {
		return "corebox"
	}
	if onPath, err := exec.LookPath("corebox"); err == nil {
		if resolved, _ := filepath.EvalSymlinks(onPath); resolved == binary {
			return "corebox"
		}
	}
	path := shown(binary)
	if !strings.Contains(path, "/") {
		return "./" + path
	}
	return path
}

// shown quotes a path for a shell, relative to the current directory if it is below.
func shown(path string) string {
	if dir, err := os.Getwd(); err == nil {
		if relative, err := filepath.Rel(dir, path); err == nil && filepath.IsLocal(relative) {
			path = relative
		}
	}
	return quote.Needed(path)
}
