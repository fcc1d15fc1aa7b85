package composefile

import (
	"fmt"
	"path"
	"strings"
)

const disposableKey = "disposable"

// takeDisposable reads the paths in a service's containers whose files may be lost.
func (d *draft) takeDisposable() error {
	settings, _ := d.config.Extensions[extension].(map[string]any) // takeSettings refuses another type
	value, isGiven := settings[disposableKey]
	if !isGiven {
		return nil
	}
	for _, item := range asList(value) {
		name, _ := item.(string)
		if !path.IsAbs(name) || strings.ContainsAny(name, "*?") {
			return fmt.Errorf("%s.%s takes absolute paths in the container, without wildcards, and %v is none", extension, disposableKey, item)
		}
		d.Disposable = append(d.Disposable, path.Clean(name))
	}
	return nil
}
