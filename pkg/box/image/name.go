package image

import (
	"errors"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
)

// Parse reads the name of an image as people write it: without a registry it is on the usual
// one, without a tag it is "latest".
func Parse(s string) (name.Reference, error) {
	ref, err := name.ParseReference(s)
	if err != nil {
		return nil, errors.New("invalid reference format")
	}
	return ref, nil
}

// Familiar returns the short form of a name, which people see.
func Familiar(ref name.Reference) string {
	if digest, ok := ref.(name.Digest); ok {
		return Repository(ref) + "@" + digest.DigestStr()
	}
	return Repository(ref) + ":" + ref.Identifier()
}

// Repository returns the short form of the name without tag or digest.
func Repository(ref name.Reference) string {
	repository := ref.Context()
	if repository.RegistryStr() != name.DefaultRegistry {
		return repository.Name()
	}
	return strings.TrimPrefix(repository.RepositoryStr(), "library/")
}

// Full returns the long form of a repository's name, which kubelets and policy files have: it
// calls the usual registry docker.io.
func Full(repository name.Repository) string {
	if repository.RegistryStr() == name.DefaultRegistry {
		return "docker.io/" + repository.RepositoryStr()
	}
	return repository.Name()
}
