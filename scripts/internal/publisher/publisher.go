// Package publisher reads and writes rootfs/publisher.json, which `make publisher` creates and its
// owner commits. The image builder takes the default update source from it, and `make publish` its
// settings. A checkout without the file has no publisher.
package publisher

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// File is relative to the top of the checkout.
const File = "rootfs/publisher.json"

// Settings are the content of File. None of them is secret.
type Settings struct {
	URL          string              `json:"url"`         // where nodes and people read
	Destination  string              `json:"destination"` // where the job writes
	Platforms    []manifest.Platform `json:"platforms"`
	SecureBoot   bool                `json:"secureBoot"`
	Extra        string              `json:"extra"`                // a directory of the checkout, as for EXTRA=
	Extensions   []string            `json:"extensions,omitempty"` // names in rootfs/extensions
	PromoteAfter string              `json:"promoteAfter"`         // time on beta
	Waves        string              `json:"waves"`                // on stable; "" for all nodes at once
	Keep         int                 `json:"keep"`                 // releases, as in `updatectl release prune`
	GitHub       string              `json:"github,omitempty"`     // OWNER/NAME of the repository whose workflows run the jobs
	Root         json.RawMessage     `json:"root"`                 // of TUF
}

// Platforms lists those that the image builder knows.
func Platforms() []manifest.Platform {
	return []manifest.Platform{"x86-64/default", "x86-64/metal", "arm64/default", "arm64/metal"}
}

// Defaults lacks the URL, the destination and the root.
func Defaults() Settings {
	return Settings{Platforms: Platforms(), SecureBoot: true, PromoteAfter: "3d", Waves: "10%@6h,100%@2d", Keep: 3}
}

// Read returns the settings of the checkout in the current directory, or nil if it has none.
func Read() (*Settings, error) {
	text, err := os.ReadFile(File)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	s := Defaults()
	if err == nil {
		err = s.decode(bytes.TrimPrefix(text, []byte("\ufeff")))
	}
	if err == nil {
		err = s.Check()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot use %s: %w", File, err)
	}
	return &s, nil
}

// decode refuses what encoding/json would ignore: text after the object, and a repeated setting.
func (s *Settings) decode(text []byte) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage))); ok {
		return fmt.Errorf("line %d: %w; it must be plain JSON in UTF-8", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), syntax)
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(s); err != nil {
		return err
	}
	decoder = json.NewDecoder(bytes.NewReader(text))
	_, _ = decoder.Token() // the opening brace; the text is valid, so nothing fails from here on
	for seen := map[string]bool{}; decoder.More(); {
		key, _ := decoder.Token()
		_ = decoder.Decode(new(json.RawMessage))
		name := strings.ToLower(fmt.Sprint(key))
		if seen[name] {
			return fmt.Errorf("%q is given twice", key)
		}
		seen[name] = true
	}
	return nil
}

// Write replaces File.
func (s Settings) Write() error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(s); err != nil {
		return err
	}
	return atomicfile.Write(File, text.Bytes(), 0o644)
}

// HasSite reports whether the URL is that of a web server, and not of a registry.
func (s Settings) HasSite() bool { return strings.HasPrefix(s.URL, "http") }

// Check looks at everything but the root.
func (s Settings) Check() error {
	if !isAddress(s.URL, "https", "http", "oci", "oci+http") || strings.ContainsAny(s.URL, " ,#?'\"\\$`;&|<>()*") {
		return errors.New("the URL must be like https://updates.example.com or oci://registry.example.com/corebox, without credentials")
	}
	if !filepath.IsAbs(s.Destination) && !isAddress(s.Destination, "s3", "oci", "oci+http") {
		return errors.New("the destination must be an absolute path, s3://BUCKET/PREFIX or oci://HOST/NAME, without credentials")
	}
	unknown := slices.ContainsFunc(s.Platforms, func(p manifest.Platform) bool { return !slices.Contains(Platforms(), p) })
	repeated := len(slices.Compact(slices.Sorted(slices.Values(s.Platforms)))) < len(s.Platforms)
	if unknown || repeated || len(s.Platforms) == 0 {
		return fmt.Errorf("the platforms must be some of %s, each named once", Platforms())
	}
	if s.Extra != "" && !filepath.IsLocal(s.Extra) {
		return errors.New("extra must be a relative path within the checkout, so that others can rebuild a release")
	}
	if s.GitHub != "" && !regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]*/[A-Za-z0-9._-]+$`).MatchString(s.GitHub) {
		return errors.New("the repository on GitHub must be like OWNER/NAME")
	}
	if s.GitHub != "" && filepath.IsAbs(s.Destination) {
		return errors.New("the workflows on GitHub need a registry or a bucket as the destination, and not a directory")
	}
	if s.Keep < 1 {
		return errors.New("keep must be at least 1")
	}
	if _, err := manifest.ParseDuration(s.PromoteAfter); err != nil || s.Waves == "" {
		return err
	}
	_, err := manifest.ParseWaves(s.Waves)
	return err
}

func isAddress(text string, schemes ...string) bool {
	u, err := url.Parse(text)
	return err == nil && u.Host != "" && u.User == nil && slices.Contains(schemes, u.Scheme)
}
