// Package manifest renders the files that set Kubernetes up: the group's config, kubeadm's
// configuration, the add-ons and the CNI configuration. It does no I/O.
package manifest

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

//go:embed files
var files embed.FS

const (
	// APIName resolves on every node to the API servers that are ready, and is in their certificates.
	APIName = "kube-apiserver.service.corebox"
	// APIPort is that of each API server.
	APIPort = "6443"
	// CRISocket is boxd's.
	CRISocket = "unix:///run/boxd/cri.sock"
	// PatchesDir has kubeadm's patches. The group's config fills it.
	PatchesDir = "/etc/kubernetes/patches"
)

type kubeadmValues struct {
	Spec   plan.Spec
	Member plan.Member
	Token  *JoinToken

	Endpoint, Socket, Patches, StoreCA, StoreKey, Prefix string
}

func render[T plan.Spec | kubeadmValues](name string, values T) ([]byte, error) {
	t, err := template.ParseFS(files, "files/"+name)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = t.Execute(&text, values)
	return text.Bytes(), err
}

// Kubeadm returns the configuration of `kubeadm join` or, without a token, of `kubeadm init`.
func Kubeadm(s plan.Spec, m plan.Member, token *JoinToken) ([]byte, error) {
	return render("kubeadm.yaml", kubeadmValues{
		Spec: s, Member: m, Token: token, Endpoint: APIName + ":" + APIPort, Socket: CRISocket, Patches: PatchesDir,
		StoreCA: local.KubernetesCAFile, StoreKey: local.KubernetesFile, Prefix: strings.TrimSuffix(layout.KubernetesKeys, "/"),
	})
}

// Proxy returns the part of kubeadm's configuration that is kube-proxy's.
func Proxy(s plan.Spec) ([]byte, error) {
	config, err := Kubeadm(s, plan.Member{}, nil)
	documents := bytes.Split(config, []byte("\n---\n"))
	return documents[len(documents)-1], err
}

// Base returns the objects that every cluster needs for drains.
func Base() ([]byte, error) { return files.ReadFile("files/base.yaml") }

// Addon returns the objects of an add-on.
func Addon(s plan.Spec, a plan.Addon) ([]byte, error) { return render(string(a)+".yaml", s) }

// Images returns those that a spec needs, given the output of `kubeadm config images list`.
func Images(s plan.Spec, listed string) ([]string, error) {
	names := slices.DeleteFunc(strings.Fields(listed), func(name string) bool { return strings.Contains(name, "/etcd:") })
	for _, a := range s.Addons {
		text, err := Addon(s, a)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(string(text)) {
			if name, ok := strings.CutPrefix(strings.TrimSpace(line), "image: "); ok {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// Encryption returns the API server's configuration for encrypting Secrets with a key in base64.
func Encryption(key string) []byte {
	return fmt.Appendf(nil, `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources: [secrets]
    providers:
      - secretbox: {keys: [{name: first, secret: %q}]}
`, key)
}

// A JoinToken lets a node join.
type JoinToken struct{ Token, CAHash string }

// ParseJoinToken reads `kubeadm join ENDPOINT --token TOKEN --discovery-token-ca-cert-hash HASH`.
func ParseJoinToken(command []byte) (t JoinToken, err error) {
	var endpoint string
	_, err = fmt.Sscanf(string(command), "kubeadm join %s --token %s --discovery-token-ca-cert-hash %s", &endpoint, &t.Token, &t.CAHash)
	if err != nil {
		return t, errors.New("the join token is not in the form of a 'kubeadm join' command") // err may quote it
	}
	return t, nil
}

// Bootstrap returns the kubeconfig with which a kubelet asks for a certificate.
func Bootstrap(t JoinToken) []byte {
	return fmt.Appendf(nil, `apiVersion: v1
kind: Config
clusters: [{name: corebox, cluster: {server: "https://%s:%s", certificate-authority: /etc/kubernetes/pki/ca.crt}}]
users: [{name: joining, user: {token: %q}}]
contexts: [{name: corebox, context: {cluster: corebox, user: joining}}]
current-context: corebox
`, APIName, APIPort, t.Token)
}

// NetworkFor returns the CNI configuration for the subnet of a Node object, given flanneld's subnet.env
// and the current configuration. It is "" if neither is for that subnet: a Node that is deleted and
// registers again gets another, and no pod may start in the former one.
func NetworkFor(subnet netip.Prefix, lease, current string) string {
	values := map[string]string{}
	for line := range strings.Lines(lease) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	leased, subnetErr := netip.ParsePrefix(values["FLANNEL_SUBNET"])
	mtu, mtuErr := strconv.ParseUint(values["FLANNEL_MTU"], 10, 16)
	switch {
	case subnetErr == nil && mtuErr == nil && leased.Masked() == subnet:
		return fmt.Sprintf(network, mtu, subnet)
	case strings.Contains(current, strconv.Quote(subnet.String())): // flanneld has not run since the boot
		return current
	}
	return ""
}

// network takes the MTU of the node's interface less VXLAN's header. forceAddress readdresses the bridge for another subnet.
const network = `{
  "cniVersion": "1.0.0",
  "name": "pods",
  "plugins": [{
    "type": "bridge", "isDefaultGateway": true, "forceAddress": true, "hairpinMode": true, "mtu": %d,
    "ipam": {"type": "host-local", "subnet": "%s", "dataDir": "/run/cni"}
  }]
}`
