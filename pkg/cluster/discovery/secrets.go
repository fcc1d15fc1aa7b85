package discovery

import "github.com/corebox-os/corebox/pkg/cluster/discovery/internal/templater"

// CheckTemplateSecrets returns why noded would refuse a template that uses secrets, given the path
// and text of its .conf file. CheckFile reports all other mistakes in the two.
func CheckTemplateSecrets(path, conf, template string) error {
	spec, err := templater.ParseSpec(path, conf)
	if err != nil {
		return nil //nolint:nilerr // see above
	}
	return spec.CheckSecrets(template)
}
