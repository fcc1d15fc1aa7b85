package nodedconf

import (
	"errors"
	slashpath "path"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/lockfile"
	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

// The other files that an operator writes for noded.
const (
	ServicesDir  = "/etc/corebox/services.d"
	TemplatesDir = "/etc/corebox/templates.d"
	DNSFile      = "/etc/corebox/dns.conf"
	JoinFile     = "/etc/corebox/cluster.conf"
)

// CheckFile returns what noded would report about a file with this path and text. It accepts
// any file that noded does not read.
func CheckFile(path, text string) (err error) {
	if path == DNSFile {
		_, err = ParseDNS(text)
		return err
	}
	if path == File {
		_, err = Parse(text)
		return err
	}
	if lockfile.Is(path) {
		_, err = lockfile.Parse(path, text)
		return err
	}
	name, isService := strings.CutPrefix(path, ServicesDir+"/")
	name, isTemplate := strings.CutPrefix(name, TemplatesDir+"/")
	switch id, isConf := strings.CutSuffix(name, ".conf"); {
	case !isService && !isTemplate, strings.HasPrefix(name, "."), strings.HasSuffix(name, "~"):
	case strings.Contains(name, "/"):
		err = errors.New("noded reads no subdirectory here")
	case isTemplate && slashpath.Ext(name) == ".tmpl":
		err = CheckTemplate(path, text)
	case !isConf:
		err = errors.New("the name does not end in .conf")
	case isService:
		_, err = service.Parse(id, text)
	default:
		_, err = ParseTemplate(path, text)
	}
	return err
}

// CheckTemplate parses the text of a template.
func CheckTemplate(path, text string) error { return render.Check(slashpath.Base(path), text) }

// LintTemplate returns the mistakes in a valid template that fail a rendering only once it reaches them.
func LintTemplate(path, text string) []string { return render.Lint(slashpath.Base(path), text) }

// TemplatePaths returns the SOURCE and DESTINATION of a file, if it is a valid .conf of TemplatesDir.
func TemplatePaths(path, text string) (source, destination string, ok bool) {
	if slashpath.Dir(path) != TemplatesDir || slashpath.Ext(path) != ".conf" || slashpath.Base(path)[0] == '.' {
		return "", "", false
	}
	spec, err := ParseTemplate(path, text)
	return spec.Source, spec.Destination, err == nil
}

// CheckTemplateSecrets returns why noded would refuse a template that uses secrets, given the path
// and text of its .conf file. CheckFile reports all other mistakes in the two.
func CheckTemplateSecrets(path, conf, template string) error {
	spec, err := ParseTemplate(path, conf)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	return spec.CheckSecrets(template)
}
