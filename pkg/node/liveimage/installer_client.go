//go:build client

package liveimage

import "errors"

// installedFile refuses a disk rule, because the installer that reads one needs Linux.
func (b Boot) installedFile() (string, error) {
	if b.Install != "" {
		return "", errors.New("cannot use a disk rule with this client")
	}
	return "", nil
}
