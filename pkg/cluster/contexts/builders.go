package contexts

import (
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"
)

func builderFile(application string) string { return "build-on." + url.QueryEscape(application) }

// Builder returns the node that has last built an application's images for this context, or "".
func (c Context) Builder(application string) string {
	if c.Name == "" {
		return ""
	}
	text, _ := os.ReadFile(filepath.Join(c.Dir, builderFile(application))) // most have none
	return strings.TrimSpace(string(text))
}

// SetBuilder takes "" for this host. A plain directory of credentials, which scripts use, remembers nothing.
func (c Context) SetBuilder(application, node string) error {
	if c.Name == "" || c.Builder(application) == node {
		return nil
	}
	if node != "" {
		return c.write(builderFile(application), node+"\n")
	}
	err := os.Remove(filepath.Join(c.Dir, builderFile(application)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
