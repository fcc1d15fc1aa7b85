//go:build full

package kubernetes

import (
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/corebox-os/corebox/scripts/internal/lab"
)

const (
	registryHost  = lab.Gateway + ":5000"
	otherRegistry = lab.Gateway + ":5001"
	addonsDir     = "../../build/kubernetes-addons/"
	testImage     = "busybox:test"
	unusedImage   = "unused:test"

	// sources are the options with which `enable` uses the test's mirror and registry.
	sources = " --mirror http://" + lab.Gateway + " --registry " + registryHost
)

// kubeadm refuses a host with one CPU, and from 1.35 one with cgroup v1. The mirror therefore has a script in its
// place, which skips each check on such a host, and runs the node's copy of the real one. The version follows both.
const (
	realKubeadm     = "/var/usrlocal/bin/kubeadm-"
	tolerantKubeadm = `#!/bin/sh
case "$*" in
"upgrade node phase "*) ;;
"init --config "* | "join --config "* | "upgrade apply"* | "upgrade node"*)
	test "$(nproc)" -gt 1 || set -- "$@" --ignore-preflight-errors NumCPU
	test -e /sys/fs/cgroup/cgroup.controllers || set -- "$@" --ignore-preflight-errors SystemVerification ;;
esac
exec ` + realKubeadm
)

func (c *cluster) serveRegistry() {
	c.Check(os.Mkdir(c.Dir+"/blobs", 0o755))
	listener, err := net.Listen("tcp", registryHost)
	c.Check(err)
	c.Serve(listener, registry.New(registry.WithBlobHandler(registry.NewDiskBlobHandler(c.Dir+"/blobs")), registry.Logger(log.New(io.Discard, "", 0))))
}

// offer puts a version's programs on the mirror and its images into the registry. It returns the images' names.
func (c *cluster) offer(r release) (images []string) {
	www, programs, version := c.Dir+"/www/", r.dir, r.version
	checksum := func(file string) { c.Write(file+".sha256", fmt.Sprintf("%x\n", sha256.Sum256([]byte(c.Read(file))))) }
	c.Write(www+"stable-"+version[1:strings.LastIndex(version, ".")]+".txt", version)
	dir := www + version + "/bin/linux/amd64/"
	c.Check(os.MkdirAll(dir, 0o755))
	for _, program := range []string{"kubeadm", "kubelet", "kubectl"} {
		if program == "kubeadm" && r != c.scripted {
			c.Write(dir+program, tolerantKubeadm+version+` "$@"`+"\n")
		} else {
			c.Check(os.Symlink(filepath.Join(programs, program), dir+program))
		}
		checksum(dir + program)
	}
	plugins := www + "cni-plugins-linux-amd64-v1.8.0.tgz"
	if _, err := os.Stat(plugins); err != nil {
		c.Host("tar", "-czf", plugins, "-C", "/usr/lib/cni", "./bridge", "./host-local")
		checksum(plugins)
	}
	images = strings.Fields(c.Host("sh", "-c", `"$0" config images list --kubernetes-version "$1" 2>/dev/null | grep -v /etcd:`, programs+"/kubeadm", version))
	for _, image := range images {
		c.push(image, programs)
	}
	return images
}

func (c *cluster) offerAddons() {
	manifests := c.Host("sh", "-c", "cat ../../pkg/kubernetes/internal/manifest/files/*.yaml")
	for _, image := range regexp.MustCompile(`image: (\S+)`).FindAllStringSubmatch(manifests, -1) {
		c.push(image[1], "")
	}
}

// push stands in for an official image with one that is made of its program and that program's libraries.
func (c *cluster) push(image, programs string) {
	program, _, _ := strings.Cut(path.Base(image), ":")
	files, config := []string{filepath.Join(programs, program)}, v1.Config{Env: []string{"PATH=/usr/local/bin:/bin"}}
	switch program {
	case "busybox":
		files = []string{"/bin/busybox"}
	case "pause":
		files, config.Entrypoint = []string{"/bin/busybox"}, []string{"true"}
	case "unused":
		files, config.Entrypoint = []string{"/bin/busybox"}, []string{"echo"}
	case "kube-proxy":
		files = append(files, "/usr/sbin/nft")
	case "coredns": // conda-forge's is older than kubeadm's, and does not know the cache's option `disable`
		files = []string{c.scripted.dir + "/coredns", "/bin/busybox"}
		config.Entrypoint = []string{"sh", "-c", `grep -v '^ *disable ' "$1" >/dev/shm/Corefile; exec coredns -conf /dev/shm/Corefile`}
	case "flannel":
		files, config.Entrypoint = []string{addonsDir + "flanneld", "/usr/sbin/nft", "/usr/sbin/iptables", "/usr/sbin/ip6tables"}, []string{"flanneld"}
	case "kube-router":
		files = []string{addonsDir + program, "/bin/busybox", "/usr/sbin/ipset"}
		for _, tool := range []string{"iptables", "iptables-save", "iptables-restore"} {
			files = append(files, "/usr/sbin/"+tool)
		}
	case "local-path-provisioner":
		files = []string{addonsDir + program}
	case "metrics-server":
		files, config.Entrypoint = []string{addonsDir + program}, []string{program}
	}
	archive := c.Dir + "/image.tar"
	c.Host("sh", append([]string{"testdata/image.sh", archive}, files...)...)
	layer, err := tarball.LayerFromFile(archive, tarball.WithCompressionLevel(gzip.NoCompression))
	c.Check(err)
	made, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: "amd64", Config: config, RootFS: v1.RootFS{Type: "layers"}})
	c.Check(err)
	made, err = mutate.AppendLayers(made, layer)
	c.Check(err)
	reference, err := name.ParseReference(registryHost+"/"+path.Base(image), name.Insecure)
	c.Check(err)
	c.Check(remote.Write(reference, made))
}

// pull gives a node an image of the registry under its official name.
func (c *cluster) pull(n *lab.Node, image string) {
	n.Run(fmt.Sprintf("box pull --quiet %s/%s; box tag %[1]s/%[2]s %s", registryHost, path.Base(image), image))
}

func (c *cluster) pullTestImage() {
	c.push(testImage, "")
	for _, n := range c.Nodes {
		c.pull(n, testImage)
	}
}
