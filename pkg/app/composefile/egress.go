package composefile

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The keys of x-corebox that say where containers may connect to. A service's value wins over the project's.
const (
	metadataKey = "metadata"
	confinedKey = "confined"
)

// An egressChoice has nil for a key that is not given.
type egressChoice struct{ metadata, confined *bool }

func readEgress(values map[string]string) (c egressChoice, err error) {
	parse := func(text string) (bool, error) {
		value, err := strconv.ParseBool(text)
		if err != nil {
			return false, fmt.Errorf("%q is neither true nor false", text)
		}
		return value, nil
	}
	c.metadata, err = parseSetting(values, metadataKey, parse)
	if err != nil {
		return c, err
	}
	c.confined, err = parseSetting(values, confinedKey, parse)
	return c, err
}

func isSetTo(setting *bool, value bool) bool { return setting != nil && *setting == value }

// takeEgress comes AFTER encode, because it edits the definition.
func (d *draft) takeEgress() error {
	if d.request.Group == project.ProxyGroup { // it connects only to where noded tells it, and a new label would interrupt all sites
		return nil
	}
	values, err := readExtension(d.project.Services[d.Name].Extensions, serviceKeys())
	if err != nil {
		return err
	}
	own, err := readEgress(values)
	if err != nil {
		return err
	}
	metadata, confined := cmp.Or(own.metadata, d.settings.egress.metadata), cmp.Or(own.confined, d.settings.egress.confined)
	mode := d.config.NetworkMode
	owner, isShared := strings.CutPrefix(mode, types.ServicePrefix)
	isForeign := mode == "host" || strings.HasPrefix(mode, types.ContainerPrefix)
	switch {
	case isShared && own != egressChoice{}:
		return fmt.Errorf("it uses the network of service %s, so set %s.%s and %s there", owner, extension, metadataKey, confinedKey)
	case isForeign && isSetTo(confined, true):
		return fmt.Errorf("'%s: true' cannot hold with 'network_mode: %s'; remove one of them", confinedKey, mode)
	case isSetTo(metadata, true) && isSetTo(confined, true):
		return fmt.Errorf("'%s: true' keeps it from the metadata service too; remove that, or '%s: true'", confinedKey, metadataKey)
	}
	d.EgressSettings = project.EgressSettings{Metadata: isSetTo(metadata, true), Confined: isSetTo(confined, true), Unconfined: isSetTo(confined, false)}
	label := d.DefaultEgress()
	if isSetTo(confined, true) && d.HasOwnNetwork() {
		label = egress.Confined
	}
	d.Service = d.WithEgress(label)
	return nil
}
