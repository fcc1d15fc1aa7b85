package project

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Login is the credentials for a registry, as Docker's config.json and its API have them.
type Login struct {
	Username      string `json:"username,omitempty"`
	Password      string `json:"password,omitempty"`
	IdentityToken string `json:"identitytoken,omitempty"`
}

// ErrNoPassword means that a Docker config.json names a registry, and lacks its password.
var ErrNoPassword = errors.New("has no password, because 'docker login' has failed, or has given that to a credential helper, which the nodes lack; " +
	"log in as docs/applications/images.md shows, and set the secret again")

// A dockerConfig is the part of Docker's config.json that is about logins.
type dockerConfig struct {
	Auths map[string]struct {
		Login
		Auth []byte // USER:PASSWORD, in base64
	}
	CredHelpers map[string]string // by registry
}

// FindLogin returns the zero value if a Docker config.json has nothing for an image's registry.
// The image's name must be fully qualified.
func FindLogin(config []byte, image string) (Login, error) {
	file, err := parseDockerConfig(config)
	if err != nil {
		return Login{}, err
	}
	return file.login(registryHost(image))
}

// parseDockerConfig does not pass the decoder's error on, which may quote a password.
func parseDockerConfig(text []byte) (dockerConfig, error) {
	var file dockerConfig
	err := json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &file)
	if _, isBase64 := errors.AsType[base64.CorruptInputError](err); isBase64 {
		return dockerConfig{}, errors.New(`an "auth" in it is not USER:PASSWORD in base64`)
	}
	if err != nil || len(file.Auths)+len(file.CredHelpers) == 0 {
		return dockerConfig{}, errors.New(`it is no Docker config.json with "auths"`)
	}
	return file, nil
}

// LoginsWithoutPassword returns the registries for which FindLogin would return ErrNoPassword, if
// a text is a Docker config.json.
func LoginsWithoutPassword(config []byte) []string {
	file, _ := parseDockerConfig(config) // any other text has no hosts
	return lists.Filter(file.hosts(), func(host string) bool {
		_, err := file.login(host)
		return err != nil
	})
}

func (c dockerConfig) hosts() []string {
	addresses := slices.AppendSeq(slices.Collect(maps.Keys(c.Auths)), maps.Keys(c.CredHelpers))
	hosts := lists.Map(addresses, registryHost)
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// login looks at every entry of a host, which a file may have under several spellings.
func (c dockerConfig) login(host string) (Login, error) {
	for _, address := range slices.Sorted(maps.Keys(c.Auths)) {
		entry := c.Auths[address]
		if len(entry.Auth) > 0 {
			entry.Username, entry.Password, _ = strings.Cut(string(entry.Auth), ":")
		}
		if registryHost(address) == host && entry.Login != (Login{}) {
			return entry.Login, nil
		}
	}
	if slices.Contains(c.hosts(), host) {
		return Login{}, fmt.Errorf("its login for %s %w", host, ErrNoPassword)
	}
	return Login{}, nil
}

func registryHost(address string) string {
	address = strings.TrimPrefix(strings.TrimPrefix(address, "https://"), "http://")
	host, _, _ := strings.Cut(address, "/")
	if host == "index.docker.io" || host == "registry-1.docker.io" {
		return "docker.io"
	}
	return host
}

// Header returns the value of X-Registry-Auth.
func (l Login) Header() string {
	return base64.URLEncoding.EncodeToString(encode(l))
}
