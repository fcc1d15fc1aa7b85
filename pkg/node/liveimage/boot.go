package liveimage

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// A Boot says what a live boot does. All of it becomes kernel arguments, and any field may be empty.
type Boot struct {
	// URL is that of the directory with the files. Without it they lie beside the boot file.
	URL       string
	ConfigURL string
	Install   string // a rule, as installer.ParseRule reads it; the config is then for the new disk
	ReportURL string // gets an installer.Report
	MAC       string // of the network card to download with
	Arguments []string
}

// Check reports what Files.Open would refuse.
func (b Boot) Check() error {
	_, err := b.arguments(live.FromDHCP)
	return err
}

// Warnings names those of b.Arguments that will have no effect.
func (b Boot) Warnings() []string { return live.Ignored(b.Arguments) }

// arguments returns the kernel arguments. The first is live.SourceParameter, with source unless
// there is a URL.
func (b Boot) arguments(source string) ([]string, error) {
	if err := b.checkValues(); err != nil {
		return nil, err
	}
	var words []string
	add := func(name, value string) {
		if value != "" {
			words = append(words, name+"="+value)
		}
	}
	add(live.SourceParameter, cmp.Or(b.URL, source))
	add("corebox.config.url", b.ConfigURL)
	add(live.InstallParameter, b.Install)
	add(live.ReportParameter, b.ReportURL)
	if b.MAC != "" {
		mac, err := net.ParseMAC(b.MAC)
		if err != nil {
			return nil, err
		}
		add(live.CardParameter, "01-"+strings.ReplaceAll(mac.String(), ":", "-"))
	}
	return append(words, b.Arguments...), nil
}

func (b Boot) checkValues() error {
	if _, err := b.installedFile(); err != nil {
		return err
	}
	if _, err := live.ParseDirectory(b.URL); err != nil && b.URL != "" {
		return fmt.Errorf("cannot use %q: %w", b.URL, err)
	}
	for _, text := range []string{b.ConfigURL, b.ReportURL} {
		if text != "" && !isWebURL(text) {
			return fmt.Errorf("cannot use %q: expected an http or https URL", text)
		}
	}
	for _, text := range append([]string{b.URL, b.ConfigURL, b.ReportURL}, b.Arguments...) {
		if strings.ContainsFunc(text, isSpecial) {
			return fmt.Errorf("cannot pass %q to the kernel: spaces, quotes, backslashes, dollar signs and non-ASCII characters are not allowed", text)
		}
	}
	for _, argument := range b.Arguments {
		name, _, _ := strings.Cut(argument, "=")
		if slices.Contains([]string{"roothash", live.SourceParameter, live.InstallParameter}, name) {
			return fmt.Errorf("cannot pass %s as a further kernel argument: the live image sets it", name)
		}
		if name == "" || strings.ContainsAny(name[:1], "#;&|-") { // syntax of iPXE, or the end of the kernel's arguments
			return fmt.Errorf("cannot pass %q to the kernel: expected NAME or NAME=VALUE", argument)
		}
	}
	return nil
}

func isWebURL(text string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && slices.Contains([]string{"http", "https"}, u.Scheme)
}

// isSpecial holds for what the kernel, GRUB or iPXE would not pass on as it is.
func isSpecial(c rune) bool { return c <= ' ' || c > '~' || strings.ContainsRune(`"'\$`, c) }
