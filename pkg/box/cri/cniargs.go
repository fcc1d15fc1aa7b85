package cri

import (
	"fmt"
	"math"
	"math/big"
	"strings"

	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// The arguments that CNI plugins ask for with "capabilities", named as containerd names them.

type portMapping struct {
	HostPort      int32  `json:"hostPort"`
	ContainerPort int32  `json:"containerPort"`
	Protocol      string `json:"protocol"`
	HostIP        string `json:"hostIP"`
}

type bandwidth struct {
	IngressRate, IngressBurst, EgressRate, EgressBurst uint64 // bits per second, and bits
}

type dnsSettings struct{ Servers, Searches, Options []string }

func capabilityArgs(pod *runtime.PodSandboxConfig) (map[string]any, error) {
	args := map[string]any{"io.kubernetes.cri.pod-annotations": pod.GetAnnotations()}
	var ports []portMapping
	for _, p := range pod.GetPortMappings() {
		if p.GetHostPort() > 0 {
			ports = append(ports, portMapping{p.GetHostPort(), p.GetContainerPort(), strings.ToLower(p.GetProtocol().String()), p.GetHostIp()})
		}
	}
	if len(ports) > 0 {
		args["portMappings"] = ports
	}
	limits, err := podBandwidth(pod.GetAnnotations())
	if err != nil {
		return nil, err
	}
	if limits != (bandwidth{}) {
		args["bandwidth"] = limits
	}
	if dns := pod.GetDnsConfig(); dns != nil {
		args["dns"] = dnsSettings{dns.GetServers(), dns.GetSearches(), dns.GetOptions()}
	}
	if parent := pod.GetLinux().GetCgroupParent(); parent != "" {
		args["cgroupPath"] = parent
	}
	return args, nil
}

func podBandwidth(annotations map[string]string) (b bandwidth, err error) {
	for _, direction := range []struct {
		annotation  string
		rate, burst *uint64
	}{
		{"kubernetes.io/ingress-bandwidth", &b.IngressRate, &b.IngressBurst},
		{"kubernetes.io/egress-bandwidth", &b.EgressRate, &b.EgressBurst},
	} {
		text, given := annotations[direction.annotation]
		if !given {
			continue
		}
		rate, ok := parseRate(text)
		if !ok {
			return b, invalid(fmt.Sprintf("invalid %s %q: use bits per second from 1k to 1P, such as 10M", direction.annotation, text))
		}
		*direction.rate, *direction.burst = rate, math.MaxUint32
	}
	return b, nil
}

// parseRate reads a Kubernetes quantity, such as 1.5M, 10Mi or 1e6, and rounds it up.
func parseRate(text string) (uint64, bool) {
	const longest, lowest, highest = 32, 1e3, 1e15
	factor := int64(1)
	decimal, binary := int64(1), int64(1)
	for _, unit := range "kMGTP" {
		decimal, binary = decimal*1000, binary*1024
		if number, ok := strings.CutSuffix(text, string(unit)); ok && factor == 1 {
			text, factor = number, decimal
		}
		if number, ok := strings.CutSuffix(text, strings.ToUpper(string(unit))+"i"); ok && factor == 1 {
			text, factor = number, binary
		}
	}
	if len(text) > longest || strings.Trim(text, "0123456789.+eE") != "" {
		return 0, false
	}
	value, ok := new(big.Rat).SetString(text)
	if !ok {
		return 0, false
	}
	rate, _ := value.Mul(value, big.NewRat(factor, 1)).Float64()
	if rate < lowest || rate > highest {
		return 0, false
	}
	return uint64(math.Ceil(rate)), true
}
