//go:build !client

package provision

import (
	"bytes"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// looksNative recognizes Butane and Ignition despite a syntax error.
func looksNative(text []byte) bool {
	isOther := bytes.HasPrefix(text, []byte("#cloud-config")) || bytes.HasPrefix(text, []byte("#!"))
	return !isOther && regexp.MustCompile(`(?m)^variant:|\A\s*\{\s*"ignition"`).Match(text)
}

// replaceBrokenVendorData puts the last offer's vendor data in the place of one that cannot be read, and
// returns why. A node leaves out what it cannot use of vendor data, and would take that for withdrawn.
func (r *refresh) replaceBrokenVendorData() error {
	_, last := config.SplitVendorData(r.last.Document)
	if len(r.data.Vendor) == 0 || len(last) == 0 || config.IsNative(r.data.Vendor) { // takeConfig refuses the errors of that
		return nil
	}
	alone := func(vendor []byte) Document {
		return Document{Name: path.Dir(r.data.Name), Text: config.WithVendorData([]byte("#cloud-config"), vendor)}
	}
	before, now := alone(last), alone(r.data.Vendor)
	var kept []string
	_, problems := r.planOffline(now)
	if len(problems) == 0 {
		kept = products(now)
		known := omissions(before)
		problems = slices.DeleteFunc(omissions(now), func(p document.Problem) bool {
			return slices.ContainsFunc(known, func(old document.Problem) bool { return old.Message == p.Message })
		})
	}
	losesSome := slices.ContainsFunc(products(before), func(name string) bool { return !slices.Contains(kept, name) })
	matters := losesSome || looksNative(r.data.Vendor)
	if len(problems) == 0 || !matters {
		return nil
	}
	r.data.Vendor, r.standIn = last, config.WithVendorData(r.standIn, last)
	return fmt.Errorf("%w, so the node keeps the earlier vendor data: %s", refusedOffer{}, problems[0])
}

// omissions returns the warnings about keys of vendor data that are left out.
func omissions(d Document) []document.Problem {
	var report document.Report
	config.Load(d.Name, d.Text, config.Options{}, &report)
	return slices.DeleteFunc(report.Problems(), func(p document.Problem) bool { return !strings.Contains(p.Message, "left out") })
}

// products names the files, links and units that a document creates.
func products(d Document) []string {
	c := loadOffline(d.Text)
	files := lists.Map(c.Storage.Files, func(f types.File) string { return f.Path })
	links := lists.Map(c.Storage.Links, func(l types.Link) string { return l.Path })
	units := lists.Map(c.Systemd.Units, func(u types.Unit) string { return u.Name })
	return slices.Concat(files, links, units)
}
