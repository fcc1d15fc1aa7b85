package project

import (
	"cmp"
	"maps"
	"path"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file has what a plan reads of the settings that a service has for other programs than ours.

// DeclaredLabels returns labels together with deploy.labels, which a file for Swarm has.
func (s Service) DeclaredLabels() map[string]string {
	all := s.labels()
	maps.Copy(all, get[struct{ Labels map[string]string }](s, "deploy").Labels)
	return all
}

// ImageName returns the last part of the name of a service's image, without a tag or a digest.
func (s Service) ImageName() string {
	if len(s.Images) == 0 {
		return ""
	}
	return path.Base(s.Repository())
}

// Command returns command.
func (s Service) Command() []string { return get[[]string](s, "command") }

// A FileSource says what a file in a container has. It is the zero value for a file of the image, of a volume or of the node.
type FileSource struct {
	Secret string // the name of one of the cluster's secrets
	Sum    []byte // the SHA-256 of a content that the project has
}

// SourceOfFile looks for an absolute path among a service's secrets and mounts.
func (s Service) SourceOfFile(name string) FileSource {
	name = path.Clean(name)
	for _, secret := range get[[]struct{ Source, Target string }](s, "secrets") {
		target := cmp.Or(secret.Target, secret.Source)
		if name != target && name != path.Join("/run/secrets", target) {
			continue
		}
		variable := field[struct{ Environment string }](s.Resources["secrets"], secret.Source).Environment
		if variable != "" {
			return FileSource{Sum: File{Data: []byte(s.Variables[variable])}.Sum()}
		}
		return FileSource{Secret: s.Secrets[secret.Source], Sum: s.sumAt(path.Join("secrets", secret.Source))}
	}
	for _, m := range s.VolumeEntries() {
		rest, isBelow := strings.CutPrefix(name+"/", path.Clean(m.Target)+"/")
		source, isShipped := strings.CutPrefix(m.Source, "./"+FilesDir+"/")
		if sum := s.sumAt(path.Join(source, rest)); isBelow && isShipped && sum != nil {
			return FileSource{Sum: sum}
		}
	}
	return FileSource{}
}

// sumAt takes the Path of a File, and returns nil if there is none.
func (s Service) sumAt(name string) []byte {
	return lists.First(s.Sums(), func(f File) bool { return f.Path == name }).Data
}
