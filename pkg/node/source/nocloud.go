//go:build !client

package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/fetch"
)

// noCloudSettings reads ds=nocloud;KEY=VALUE;... from the kernel command line, or else from the
// serial number in SMBIOS. It returns the URL of a seed and a host name, of which either may be "".
func (h Host) noCloudSettings() (seed, hostname string) {
	text := h.Parameter("ds")
	if text == "" {
		_, text, _ = strings.Cut(" "+h.dmi("product_serial"), " ds=")
	}
	fields := strings.Split(strings.ReplaceAll(text, `\;`, ";"), ";") // as escaped for GRUB
	if kind := strings.ToLower(fields[0]); kind != "nocloud" && kind != "nocloud-net" {
		return "", ""
	}
	for _, field := range fields[1:] {
		switch key, value, _ := strings.Cut(field, "="); key {
		case "s", "seedfrom":
			seed = h.expandDMI(value)
		case "h", "local-hostname":
			hostname = value
		}
	}
	return seed, hostname
}

// expandDMI replaces cloud-init's variables, such as __dmi.system-uuid__.
func (h Host) expandDMI(url string) string {
	files := strings.NewReplacer("system-manufacturer", "sys_vendor", "system-product-name", "product_name", "baseboard-product-name", "board_name",
		"system-", "product_", "baseboard-", "board_", "-manufacturer", "_vendor", "-serial-number", "_serial", "serial-number", "serial", "manufacturer", "vendor", "-", "_")
	return regexp.MustCompile(`__dmi\.[a-z-]+__`).ReplaceAllStringFunc(url, func(variable string) string {
		return h.dmi(files.Replace(strings.TrimSuffix(strings.TrimPrefix(variable, "__dmi."), "__")))
	})
}

// noCloud reads the seed that ds= names. Its Name is "" if there is none.
func (h Host) noCloud(ctx context.Context) (Data, error) {
	seed, hostname := h.noCloudSettings()
	if seed == "" && hostname == "" {
		return Data{}, nil
	}
	if seed == "" {
		return Data{Name: "nocloud/user-data", Hostname: hostname}, nil
	}
	l := noCloud("nocloud", ".")
	var absent error
	data, err := l.readWith(func(name string) ([]byte, error) {
		text, err := h.Client.Do(ctx, http.MethodGet, config.Request{URL: seedFile(seed, name), Limit: document.MaxSize})
		// A bucket that may not be listed has 403 for a missing file.
		unlisted := errors.Is(err, fetch.ErrForbidden) && name != l.userData
		if !unlisted && !errors.Is(err, fetch.ErrNotFound) {
			return text, err
		}
		if name == l.userData {
			absent = err
		}
		return nil, nil
	})
	if absent != nil { // as with cloud-init, the user data may be empty but has to exist
		err = absent
	}
	if err != nil {
		return Data{}, fmt.Errorf("cannot read the seed of ds=nocloud: %w", err)
	}
	data.Hostname = cmp.Or(hostname, data.Hostname)
	return data, nil
}

// seedFile puts a file's name in place of %s or else at the end, after a slash unless there is a query.
func seedFile(seed, name string) string {
	switch {
	case strings.Contains(seed, "%s"):
		return strings.ReplaceAll(seed, "%s", name)
	case strings.Contains(seed, "?"):
		return seed + name
	}
	return strings.TrimSuffix(seed, "/") + "/" + name
}
