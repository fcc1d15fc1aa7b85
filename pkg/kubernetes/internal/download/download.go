// Package download finds Kubernetes' programs and the CNI plugins, upstream or on a mirror, and
// verifies them against the hashes that a cluster has pinned. It also makes bundles.
package download

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

const (
	upstream        = "https://dl.k8s.io/release"
	pluginsVersion  = "v1.8.0"
	pluginsUpstream = "https://github.com/containernetworking/plugins/releases/download/" + pluginsVersion

	// Plugins is the name of the archive of CNI plugins among the Programs.
	Plugins = "cni-plugins.tgz"

	maxProgram  = 4 << 30
	idleTimeout = 2 * time.Minute
)

// Programs returns the names of all that a node downloads.
func Programs() []string { return []string{"kubeadm", "kubelet", "kubectl", Plugins} }

// A Mirror is the URL or the absolute path of a copy of upstream's release directory, with the archives of
// the CNI plugins at its top. A bundle also has a plan.ImageArchive beside the programs. The empty one is upstream.
type Mirror string

// Check refuses a mirror that nodes cannot use, or that must not be stored where everybody reads it.
func (m Mirror) Check() error {
	if m == "" || strings.HasPrefix(string(m), "/") {
		return nil
	}
	u, err := url.Parse(string(m))
	isWeb := strings.HasPrefix(string(m), "https://") || strings.HasPrefix(string(m), "http://")
	if err != nil || !isWeb || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "" {
		return errors.New("invalid mirror: use an absolute path, or an http or https URL without a password or a query")
	}
	return nil
}

func (m Mirror) or(fallback string) string {
	if m == "" {
		return fallback
	}
	return strings.TrimSuffix(string(m), "/")
}

func (m Mirror) url(v plan.Version, arch, name string) string {
	if name == Plugins {
		return fmt.Sprintf("%s/cni-plugins-linux-%s-%s.tgz", m.or(pluginsUpstream), arch, pluginsVersion)
	}
	return fmt.Sprintf("%s/%s/bin/linux/%s/%s", m.or(upstream), v, arch, name)
}

func (m Mirror) latestURL(v plan.Version) string {
	return fmt.Sprintf("%s/stable-1.%d.txt", m.or(upstream), v.Minor)
}

// Resolve returns the release that a person means: 1.MINOR stands for its latest patch, and "" for the mirror's default.
func (m Mirror) Resolve(ctx context.Context, wanted string) (plan.Version, error) {
	if wanted == "" {
		return m.defaultVersion(ctx)
	}
	minor, err := plan.ParseVersion(wanted + ".0")
	if err != nil {
		return plan.ParseVersion(wanted)
	}
	text, err := firstWord(ctx, m.latestURL(minor))
	if err != nil {
		return plan.Version{}, fmt.Errorf("cannot find the latest release of 1.%d: %w; check the mirror, or give a whole version", minor.Minor, err)
	}
	latest, err := plan.ParseVersion(text)
	if err == nil && latest.Minor != minor.Minor {
		err = fmt.Errorf("the mirror calls %s the latest release of 1.%d", latest, minor.Minor)
	}
	return latest, err
}

// defaultVersion returns the newest version of a bundle. Of any other mirror, it returns the newest up to plan.DefaultMinor.
func (m Mirror) defaultVersion(ctx context.Context) (plan.Version, error) {
	const minorsAhead = 6 // two years of releases; a web server does not list its files
	if m == "" {
		return m.Resolve(ctx, fmt.Sprint("1.", plan.DefaultMinor))
	}
	for minor := plan.DefaultMinor + minorsAhead; minor >= plan.OldestMinor; minor-- {
		version, err := m.Resolve(ctx, fmt.Sprint("1.", minor))
		if errors.Is(err, errNotFound) {
			continue
		}
		if err != nil || minor <= plan.DefaultMinor {
			return version, err
		}
		hashes, _ := m.Hashes(ctx, version) // without them, it was not bundled
		if (plan.Spec{Programs: hashes}).Bundled() {
			return version, nil
		}
	}
	return plan.Version{}, fmt.Errorf("cannot find a release: %s is %w; check the mirror, or give a whole version", m.latestURL(plan.Version{Minor: plan.DefaultMinor}), errNotFound)
}

// Hashes returns the published SHA-256 of each program, by ARCHITECTURE/NAME. A mirror may lack one architecture.
func (m Mirror) Hashes(ctx context.Context, v plan.Version) (map[string]string, error) {
	hashes := map[string]string{}
	var missing error
	for _, arch := range []string{"arm64", "amd64"} {
		for i, name := range append(Programs(), plan.ImageArchive) {
			source := m.url(v, arch, name) + ".sha256"
			hash, err := firstWord(ctx, source)
			if i == 0 && errors.Is(err, errNotFound) {
				missing = err
				break
			}
			if name == plan.ImageArchive && errors.Is(err, errNotFound) {
				break
			}
			if err != nil {
				return nil, err
			}
			if raw, err := hex.DecodeString(hash); err != nil || len(raw) != sha256.Size {
				return nil, fmt.Errorf("%s does not hold a SHA-256", source)
			}
			hashes[arch+"/"+name] = strings.ToLower(hash)
		}
	}
	if len(hashes) == 0 {
		return nil, fmt.Errorf("cannot find Kubernetes %s: %w", v, missing)
	}
	return hashes, nil
}

// Program writes one of the spec's programs to a file, and fails unless it has the pinned hash.
func Program(ctx context.Context, s plan.Spec, arch, name, path string) error {
	want := s.Programs[arch+"/"+name]
	if want == "" {
		return fmt.Errorf("no hash of %s for %s is pinned; add it to the mirror, and run 'nodectl kubernetes enable' again", name, arch)
	}
	source := Mirror(s.Mirror).url(s.Version, arch, name)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := watchdog{time.AfterFunc(idleTimeout, func() { cancel(errors.New("the download has stalled")) })}
	defer idle.Stop()
	body, err := open(ctx, source)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }() // it was only read
	to, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	defer func() { _ = to.Close() }() // Sync has the error
	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(to, hash, idle), io.LimitReader(body, maxProgram)); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	if got := hex.EncodeToString(hash.Sum(nil)); got != want {
		return fmt.Errorf("%s has the SHA-256 %s, and the cluster has pinned %s", source, got, want)
	}
	return to.Sync()
}

// A watchdog is a timer that starts over with every write.
type watchdog struct{ *time.Timer }

func (w watchdog) Write(p []byte) (int, error) {
	w.Reset(idleTimeout)
	return len(p), nil
}

var errNotFound = errors.New("not found")

func open(ctx context.Context, source string) (io.ReadCloser, error) {
	if strings.HasPrefix(source, "/") {
		file, err := os.Open(source)
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s: %w", source, errNotFound)
		}
		return file, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, source, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	_ = response.Body.Close() // it is not read
	if response.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%s: %w", source, errNotFound)
	}
	if response.StatusCode == http.StatusForbidden { // as S3 says of a missing key
		return nil, fmt.Errorf("%s: forbidden or %w", source, errNotFound)
	}
	return nil, fmt.Errorf("%s: %s", source, response.Status)
}

func firstWord(ctx context.Context, source string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	body, err := open(ctx, source)
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }() // it was only read
	var word string
	if _, err := fmt.Fscan(io.LimitReader(body, 1024), &word); err != nil {
		return "", fmt.Errorf("cannot read %s: %w", source, err)
	}
	return word, nil
}
