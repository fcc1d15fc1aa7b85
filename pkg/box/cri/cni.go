package cri

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/containernetworking/cni/libcni"
	types "github.com/containernetworking/cni/pkg/types/100"
	"github.com/moby/moby/api/types/network"
	"google.golang.org/protobuf/proto"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/engine"
)

// A CNI puts pods on the network that a folder describes, with programs that others have
// installed (Container Network Interface, specification 1.1). It is an engine.Outsider.
type CNI struct {
	Config   string   // folder; the first file counts
	Programs []string // folders
	Cache    string   // folder for what the programs have answered

	// Required says that the network is not ready until it is configured. Otherwise pods are on
	// the engine's bridge until then.
	Required bool
}

// device is what pods call theirs.
const device = "eth0"

// pluginTime is how long the programs for one pod may take.
const pluginTime = 2 * time.Minute

// list reads which programs to call; nil when nobody has configured a network.
func (n *CNI) list() (*libcni.NetworkConfigList, error) {
	files, err := libcni.ConfFiles(n.Config, []string{".conf", ".conflist", ".json"})
	if err != nil || len(files) == 0 {
		return nil, err
	}
	slices.Sort(files)
	list, err := readList(files[0])
	if err != nil {
		return nil, err
	}
	return runnable(list)
}

func readList(file string) (*libcni.NetworkConfigList, error) {
	if strings.HasSuffix(file, ".conflist") {
		return libcni.ConfListFromFile(file)
	}
	one, err := libcni.ConfFromFile(file)
	if err != nil {
		return nil, err
	}
	return libcni.ConfListFromConf(one)
}

func (n *CNI) programs() *libcni.CNIConfig {
	return libcni.NewCNIConfigWithCacheDir(n.Programs, n.Cache, nil)
}

// Plug is for engine.Outsider.
func (n *CNI) Plug(r *engine.Record, namespace string) (*network.EndpointSettings, error) {
	var ask runtime.RunPodSandboxRequest
	if err := proto.Unmarshal(r.More.Origin, &ask); err != nil {
		return nil, err
	}
	list, err := n.list()
	if err != nil {
		return nil, fmt.Errorf("cannot read the CNI configuration: %w", err)
	}
	if list == nil {
		return nil, errors.New("the CNI configuration is no longer in " + n.Config)
	}
	pod := ask.GetConfig().GetMetadata()
	args, err := capabilityArgs(ask.GetConfig())
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(begun(namespace), list.Bytes, 0o600); err != nil {
		return nil, err
	}
	if err := nameNamespace(r.ID, namespace); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), pluginTime)
	defer cancel()
	answer, err := n.programs().AddNetworkList(ctx, list, &libcni.RuntimeConf{
		ContainerID: r.ID, NetNS: namedNamespace(r.ID), IfName: device, CapabilityArgs: args,
		Args: [][2]string{
			{"IgnoreUnknown", "1"}, {"K8S_POD_NAMESPACE", pod.GetNamespace()}, {"K8S_POD_NAME", pod.GetName()},
			{"K8S_POD_INFRA_CONTAINER_ID", r.ID}, {"K8S_POD_UID", pod.GetUid()},
		},
	})
	if err != nil {
		return nil, fmt.Errorf("cannot attach the pod to the network %s: %w", list.Name, err)
	}
	result, err := types.GetResult(answer)
	if err != nil {
		return nil, err
	}
	settings := &network.EndpointSettings{}
	for _, ip := range result.IPs {
		if i := ip.Interface; i != nil && *i >= 0 && *i < len(result.Interfaces) {
			if on := result.Interfaces[*i]; on.Sandbox != "" && on.Name != device { // lo, or a secondary network
				continue
			}
		}
		address, _ := netip.AddrFromSlice(ip.Address.IP)
		address = address.Unmap()
		bits, _ := ip.Address.Mask.Size()
		gateway, _ := netip.AddrFromSlice(ip.Gateway)
		switch {
		case address.Is6() && !settings.GlobalIPv6Address.IsValid():
			settings.GlobalIPv6Address, settings.GlobalIPv6PrefixLen, settings.IPv6Gateway = address, bits, gateway
		case address.Is4() && !settings.IPAddress.IsValid():
			settings.IPAddress, settings.IPPrefixLen, settings.Gateway = address, bits, gateway.Unmap()
		}
	}
	return settings, nil
}

// begun is a file beside a pod's namespace with the configuration that Plug is using: libcni
// remembers only what it has brought to its end.
func begun(namespace string) string { return filepath.Join(filepath.Dir(namespace), "cni") }

// Unplug is for engine.Outsider. It asks the programs that Plug has called, whatever the
// folder says now.
func (n *CNI) Unplug(id, namespace string) error {
	attachments, err := n.programs().GetCachedAttachments(id)
	if err != nil {
		return err
	}
	if config, err := os.ReadFile(begun(namespace)); err == nil && len(attachments) == 0 {
		attachments = []*libcni.NetworkAttachment{{Config: config, IfName: device}}
	}
	if err := nameNamespace(id, namespace); err != nil { // an interrupted Plug may not have named it
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), pluginTime)
	defer cancel()
	for _, a := range attachments {
		list, err := libcni.ConfListFromBytes(a.Config)
		if err != nil {
			return fmt.Errorf("cannot read the CNI configuration that the pod was attached with: %w", err)
		}
		run := &libcni.RuntimeConf{ContainerID: id, NetNS: namedNamespace(id), IfName: a.IfName, Args: a.CniArgs, CapabilityArgs: a.CapabilityArgs}
		if err := n.programs().DelNetworkList(ctx, list, run); err != nil {
			return fmt.Errorf("cannot detach the pod from the network %s: %w", list.Name, err)
		}
	}
	if err := os.Remove(begun(namespace)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return unnameNamespace(id)
}
