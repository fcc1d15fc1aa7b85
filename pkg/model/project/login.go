package project

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"strings"
)

// A Login is the credentials for a registry, as Docker's config.json and its API have them.
type Login struct {
	Username      string `json:"username,omitempty"`
	Password      string `json:"password,omitempty"`
	IdentityToken string `json:"identitytoken,omitempty"`
}

// FindLogin returns the zero value if a Docker config.json has nothing for an image's registry.
// The image's name must be fully qualified.
func FindLogin(config []byte, image string) (Login, error) {
	var file struct {
		Auths map[string]struct {
			Login
			Auth []byte // USER:PASSWORD, in base64
		}
	}
	if json.Unmarshal(config, &file) != nil || len(file.Auths) == 0 { // the error may quote a password
		return Login{}, errors.New(`it is no Docker config.json with "auths"`)
	}
	for address, entry := range file.Auths {
		if registryHost(address) != registryHost(image) {
			continue
		}
		if len(entry.Auth) > 0 {
			entry.Username, entry.Password, _ = strings.Cut(string(entry.Auth), ":")
		}
		return entry.Login, nil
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
	text, _ := json.Marshal(l) // strings always encode
	return base64.URLEncoding.EncodeToString(text)
}
