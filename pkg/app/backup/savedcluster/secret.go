package savedcluster

import (
	"encoding/json"
	"fmt"

	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

// Secret returns one of the Secrets.
func (c Cluster) Secret(name string) (s secret.Secret, err error) {
	if json.Unmarshal(c.Secrets[name], &s) != nil || s.Name != name { // json's error may quote the value
		return s, fmt.Errorf("cannot read the secret %.80q in the saved cluster", name)
	}
	return s, nil
}
