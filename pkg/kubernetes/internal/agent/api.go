package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/manifest"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

// The agent reads a few objects from the API in every round. kubectl would cost a hundred times as much,
// and Kubernetes' client library tens of megabytes.

const (
	apiTimeout  = 8 * time.Second
	maxResponse = 32 << 20
	localAPI    = "127.0.0.1:" + manifest.APIPort
	clusterAPI  = manifest.APIName + ":" + manifest.APIPort
)

var (
	errNotFound = errors.New("not found")
	errNoNode   = errors.New("it has no Node object yet")
)

// credentials reads the user of a kubeconfig that kubeadm has written.
func credentials(kubeconfig string) (tls.Certificate, error) {
	text, err := os.ReadFile(kubeconfig)
	if err != nil {
		return tls.Certificate{}, err
	}
	var config struct {
		Users []struct{ User map[string]string }
	}
	if err := yaml.Unmarshal(text, &config); err != nil || len(config.Users) == 0 {
		return tls.Certificate{}, fmt.Errorf("cannot find a user in %s", kubeconfig)
	}
	user := config.Users[0].User
	if user["client-certificate"] != "" {
		return tls.LoadX509KeyPair(user["client-certificate"], user["client-key"])
	}
	certificate, _ := base64.StdEncoding.DecodeString(user["client-certificate-data"]) // X509KeyPair refuses the result
	key, _ := base64.StdEncoding.DecodeString(user["client-key-data"])
	return tls.X509KeyPair(certificate, key)
}

// A connection is to one API server, as the user of a kubeconfig.
type connection struct {
	server    string
	transport *http.Transport
}

func connect(kubeconfig, server string) (connection, error) {
	pair, err := credentials(kubeconfig)
	if err != nil {
		return connection{}, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readText(pkiDir + "/ca.crt")))
	config := &tls.Config{RootCAs: roots, ServerName: manifest.APIName, Certificates: []tls.Certificate{pair}}
	// A handshake goes on after its request has timed out.
	return connection{server, &http.Transport{TLSClientConfig: config, TLSHandshakeTimeout: apiTimeout}}, nil
}

func (c connection) close() { c.transport.CloseIdleConnections() }

func (c connection) get(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.server+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("cannot reach the API server: %w", err)
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("GET %s: %w", path, errNotFound)
	}
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return io.ReadAll(io.LimitReader(response.Body, maxResponse))
}

// get makes one request.
func get(ctx context.Context, kubeconfig, server, path string) ([]byte, error) {
	api, err := connect(kubeconfig, server)
	if err != nil {
		return nil, err
	}
	defer api.close()
	return api.get(ctx, path)
}

// getAsKubelet is the getter that every node has.
func getAsKubelet(ctx context.Context, path string) ([]byte, error) {
	return get(ctx, kubeletConfig, clusterAPI, path)
}

// getAsAdmin asks this node's own API server.
func getAsAdmin(ctx context.Context, path string) ([]byte, error) {
	return get(ctx, adminConfig, localAPI, path)
}

// getJSON decodes the response to a GET of a path.
func getJSON[T any](ctx context.Context, get getter, path string, into *T) error {
	text, err := get(ctx, path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// checkServing fails unless this node's API server is ready.
func checkServing(ctx context.Context) error {
	_, err := getAsAdmin(ctx, "/readyz")
	return err
}

type nodeObject struct {
	Metadata struct{ Labels map[string]string }
	Spec     struct {
		Unschedulable bool
		PodCIDR       netip.Prefix
	}
	Status struct {
		Conditions []struct{ Type, Status, Message string }
		NodeInfo   struct{ BootID, KubeletVersion string }
	}
}

func getNode(ctx context.Context, name string) (n nodeObject, err error) {
	err = getJSON(ctx, getAsKubelet, "/api/v1/nodes/"+name, &n)
	if errors.Is(err, errNotFound) {
		return n, errNoNode
	}
	return n, err
}

// kubelet returns the version without a build's suffix, or zero.
func (n nodeObject) kubelet() plan.Version {
	text := n.Status.NodeInfo.KubeletVersion
	if at := strings.IndexAny(text, "-+"); at >= 0 {
		text = text[:at]
	}
	v, _ := plan.ParseVersion(text)
	return v
}

// checkReady fails unless the node is Ready in this boot and, if a version is given, with that kubelet.
func checkReady(ctx context.Context, name string, kubelet plan.Version) error {
	n, err := getNode(ctx, name)
	if err != nil {
		return err
	}
	return n.checkReady(kubelet)
}

func (n nodeObject) checkReady(kubelet plan.Version) error {
	isOther := kubelet != plan.Version{} && kubelet != n.kubelet()
	if isOther || n.Status.NodeInfo.BootID != bootID() {
		return errors.New("the kubelet has not reported yet")
	}
	for _, c := range n.Status.Conditions {
		switch {
		case c.Type != "Ready":
		case c.Status == "True":
			return nil
		default:
			return errors.New(c.Message)
		}
	}
	return errors.New("the node has no condition Ready")
}

// pressure returns the conditions under which the kubelet evicts pods and takes no new ones.
func (n nodeObject) pressure() string {
	var active []string
	for _, c := range n.Status.Conditions {
		if c.Status == "True" && slices.Contains([]string{"DiskPressure", "MemoryPressure", "PIDPressure"}, c.Type) {
			active = append(active, c.Type)
		}
	}
	return strings.Join(active, " and ")
}

// controllersLease returns when the leading kube-controller-manager took its lease and last renewed it, by its own clock.
func controllersLease(ctx context.Context) (acquired, renewed time.Time, err error) {
	var lease struct {
		Spec struct{ AcquireTime, RenewTime time.Time }
	}
	err = getJSON(ctx, getAsAdmin, "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager", &lease)
	return lease.Spec.AcquireTime, lease.Spec.RenewTime, err
}

// checkProxies fails while kube-proxy is being rolled out. A cluster may do without it.
func checkProxies(ctx context.Context) error {
	var set struct {
		Metadata struct{ Generation int }
		Status   struct{ ObservedGeneration, DesiredNumberScheduled, UpdatedNumberScheduled, NumberAvailable int }
	}
	err := getJSON(ctx, getAsKubelet, "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-proxy", &set)
	if errors.Is(err, errNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	done := min(set.Status.UpdatedNumberScheduled, set.Status.NumberAvailable)
	if set.Status.ObservedGeneration < set.Metadata.Generation || done < set.Status.DesiredNumberScheduled {
		return errors.New("its rollout has not finished")
	}
	return nil
}

func pendingRequests(ctx context.Context) (pending []plan.Request, err error) {
	const path = "/apis/certificates.k8s.io/v1/certificatesigningrequests?fieldSelector=spec.signerName=kubernetes.io/kubelet-serving"
	var list struct {
		Items []struct {
			Metadata struct{ Name string }
			Spec     struct {
				Username string
				Request  []byte
			}
			Status struct{ Conditions []struct{} }
		}
	}
	if err := getJSON(ctx, getAsAdmin, path, &list); err != nil {
		return nil, err
	}
	for _, item := range list.Items {
		if len(item.Status.Conditions) == 0 {
			pending = append(pending, plan.Request{Name: item.Metadata.Name, User: item.Spec.Username, PEM: item.Spec.Request})
		}
	}
	return pending, nil
}
