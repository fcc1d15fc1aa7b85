//go:build !client

package source

import "path"

// IsInstalled reports whether the data is what an installer has left on the ESP.
func (d Data) IsInstalled() bool { return d.isCarried() || path.Dir(d.Name) == installedLabel }
