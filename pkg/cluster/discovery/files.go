package discovery

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/render"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/templater"
	"github.com/corebox-os/corebox/pkg/cluster/internal/nodedconf"
	"github.com/corebox-os/corebox/pkg/cluster/internal/settings"
	"github.com/corebox-os/corebox/pkg/cluster/service"
)

// SettingsFile has noded's settings.
const SettingsFile = nodedconf.File

// CheckFile returns what noded would report about a file with this path and text. It accepts
// any file that noded does not read.
func CheckFile(path, text string) (err error) {
	if path == DNSFile {
		_, err = parseDNSConfig(text)
		return err
	}
	if path == SettingsFile {
		_, err = nodedconf.Parse(text)
		return err
	}
	name, isService := strings.CutPrefix(path, ServicesDir+"/")
	name, isTemplate := strings.CutPrefix(name, TemplatesDir+"/")
	switch id, isConf := strings.CutSuffix(name, ".conf"); {
	case !isService && !isTemplate, strings.HasPrefix(name, "."), strings.HasSuffix(name, "~"):
	case strings.Contains(name, "/"):
		err = errors.New("noded reads no subdirectory here")
	case isTemplate && filepath.Ext(name) == ".tmpl":
		err = CheckTemplate(path, text)
	case !isConf:
		err = errors.New("the name does not end in .conf")
	case isService:
		_, err = service.Parse(id, text)
	default:
		_, err = templater.ParseSpec(path, text)
	}
	return err
}

// CheckTemplate parses the text of a template.
func CheckTemplate(path, text string) error { return render.Check(filepath.Base(path), text) }

// LintTemplate returns the mistakes in a valid template that fail a rendering only once it reaches them.
func LintTemplate(path, text string) []string { return render.Lint(filepath.Base(path), text) }

// TemplatePaths returns the SOURCE and DESTINATION of a file, if it is a valid .conf of TemplatesDir.
func TemplatePaths(path, text string) (source, destination string, ok bool) {
	if filepath.Dir(path) != TemplatesDir || filepath.Ext(path) != ".conf" || filepath.Base(path)[0] == '.' {
		return "", "", false
	}
	spec, err := templater.ParseSpec(path, text)
	return spec.Source, spec.Destination, err == nil
}

func parseDNSConfig(text string) (dnsConfig, error) {
	var c dnsConfig
	if err := settings.Parse(text, settings.Keys{"ENABLED": c.setEnabled, "ALLOW": c.setAllow}); err != nil {
		return dnsConfig{}, err
	}
	if c.disabled && len(c.allow) > 0 {
		return dnsConfig{}, errors.New("ALLOW has no effect with ENABLED=no")
	}
	return c, nil
}
