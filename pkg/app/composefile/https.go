package composefile

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/privateport"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/service"
)

// The keys of a service's x-corebox for HTTPS.
const (
	httpsKey       = "https"
	certificateKey = "certificate"
	checkKey       = "https-check"
)

// A site is an entry of x-corebox.https.
type site struct {
	host   string
	prefix string // "" for the whole domain
	port   uint16
}

func readSites(value any) (sites []site, err error) {
	list, isList := value.([]any)
	if !isList || len(list) == 0 {
		list = []any{value}
	}
	for _, entry := range list {
		text, _ := entry.(string)
		name, digits, _ := strings.Cut(text, ":")
		port, err := strconv.ParseUint(digits, 10, 16)
		if err != nil || port == 0 {
			return nil, errors.New(`write a name and the port on which the container speaks HTTP, such as "shop.example.com:8080" or "shop.example.com/api:3000", or a list of those`)
		}
		host, _, _ := strings.Cut(name, "/")
		prefix := strings.TrimSuffix(name[len(host):], "/")
		host = strings.TrimSuffix(strings.ToLower(host), ".")
		if err := project.CheckHost(host); err != nil {
			return nil, err
		}
		if err := project.CheckPrefix(prefix); err != nil && prefix != "" {
			return nil, err
		}
		sites = append(sites, site{host, prefix, uint16(port)})
	}
	return sites, nil
}

// takeRoutes comes after takePorts: the ports that it adds are for the proxy, and say nothing of how services reach each other.
func (d *draft) takeRoutes() error {
	settings, _ := d.config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	value, isGiven := settings[httpsKey]
	var common project.Route
	if check, hasCheck := settings[checkKey]; hasCheck {
		if !isGiven {
			return fmt.Errorf("%s.%s needs %s", extension, checkKey, httpsKey)
		}
		if err := readCheck(fmt.Sprint(check), &common); err != nil {
			return fmt.Errorf("%s.%s must be a path, or off: %w", extension, checkKey, err)
		}
	}
	if name, hasOwn := settings[certificateKey]; hasOwn {
		common.Certificate = fmt.Sprint(name)
		if !isGiven || !isSecretName(common.Certificate) {
			return fmt.Errorf("%s.%s needs %s, and must be the name of a secret of the cluster", extension, certificateKey, httpsKey)
		}
	}
	options, err := readSiteOptions(settings)
	if err != nil || !isGiven {
		return err
	}
	sites, err := readSites(value)
	if err == nil {
		err = d.addRoutes(sites, common, options.Login != project.SiteLogin{})
	}
	if err != nil {
		return fmt.Errorf("%s.%s: %w", extension, httpsKey, err)
	}
	if err := options.checkPrefixes(sites, common.Path); err != nil {
		return err
	}
	d.Routes, d.Password = options.apply(d.Routes), []byte(options.password)
	return nil
}

// readCheck takes a boolean as text, because a variable can give only that.
func readCheck(text string, route *project.Route) error {
	switch text {
	case "off", "false":
		route.IsUnchecked = true
	case "on", "true", "/":
	default:
		route.Path = text
		return project.CheckPath(text)
	}
	return nil
}

// addRoutes takes the settings that all names of the service have in common.
func (d *draft) addRoutes(sites []site, common project.Route, hasLogin bool) error {
	switch {
	case d.Once, d.DeclaredTasks.Job != nil:
		return errors.New("the service has to keep running")
	case !d.isBehindBridges(d.config):
		return errors.New("the service needs a bridge network that is not internal, and no macvlan, nat-unprotected or network_mode")
	}
	for _, s := range sites {
		d.openToProxy(s.port, hasLogin)
	}
	registered, err := d.registrations()
	if err != nil {
		return err
	}
	for _, s := range sites {
		at := slices.IndexFunc(registered, func(r service.Definition) bool { return r.Port == s.port && r.Protocol == service.TCP })
		if at < 0 {
			return fmt.Errorf("the proxy finds the port %d through service discovery; remove the label %signore", s.port, service.LabelPrefix)
		}
		route := common
		route.Host, route.Service, route.Port, route.Upstream = s.host, d.Name, s.port, registered[at].Name
		route.Container = cmp.Or(d.config.ContainerName, d.request.Group+"-"+d.Name+"-")
		route.Prefix = s.prefix
		d.Routes = append(d.Routes, route)
	}
	return nil
}

// openToProxy adds a private port whose number the engine chooses, so that replicas and projects never collide.
func (d *draft) openToProxy(port uint16, hasLogin bool) {
	private := privateport.Address().String()
	for _, p := range d.config.Ports {
		if p.Target != uint32(port) || p.Protocol != "tcp" || isLocalOnly(p) {
			continue
		}
		hasFixedNumber := p.Published != "" && p.Published != "0" && !strings.Contains(p.Published, "-")
		if p.HostIP == private || p.HostIP == "" && hasFixedNumber && !hasLogin { // a restart changes neither, and package exposure makes the second private
			return
		}
	}
	d.config.Ports = append(d.config.Ports, types.ServicePortConfig{Mode: "ingress", HostIP: private, Target: uint32(port), Protocol: "tcp"})
	d.config.Labels = d.config.Labels.Add(privateport.SitesLabel, privateport.WithSite(d.config.Labels[privateport.SitesLabel], port))
}

// registrations returns what noded will register, but with the container's ports.
func (d *draft) registrations() ([]service.Definition, error) {
	c := service.Container{Name: d.discoveryName(d.Name), Labels: d.config.Labels, HasCheck: true}
	for _, p := range d.config.Ports {
		if port := uint16(p.Target); !isLocalOnly(p) {
			c.Bindings = append(c.Bindings, service.Binding{Port: port, Protocol: service.Protocol(p.Protocol), Host: netip.AddrPortFrom(netip.IPv4Unspecified(), port)})
		}
	}
	return c.Definitions()
}
