package discovery

import "github.com/corebox-os/corebox/pkg/model/nodedconf"

// SettingsFile has noded's settings.
const SettingsFile = nodedconf.File

// CheckFile returns what noded would report about a file with this path and text. It accepts
// any file that noded does not read.
func CheckFile(path, text string) error { return nodedconf.CheckFile(path, text) }

// CheckTemplate parses the text of a template.
func CheckTemplate(path, text string) error { return nodedconf.CheckTemplate(path, text) }

// CheckTemplateSecrets returns why noded would refuse a template that uses secrets, given the path
// and text of its .conf file. CheckFile reports all other mistakes in the two.
func CheckTemplateSecrets(path, conf, template string) error {
	return nodedconf.CheckTemplateSecrets(path, conf, template)
}

// LintTemplate returns the mistakes in a valid template that fail a rendering only once it reaches them.
func LintTemplate(path, text string) []string { return nodedconf.LintTemplate(path, text) }

// TemplatePaths returns the SOURCE and DESTINATION of a file, if it is a valid .conf of TemplatesDir.
func TemplatePaths(path, text string) (source, destination string, ok bool) {
	return nodedconf.TemplatePaths(path, text)
}
