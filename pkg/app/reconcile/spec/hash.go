package spec

import (
	"cmp"
	"encoding/json"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/opencontainers/go-digest"
)

// Compose labels each network and volume with a hash of its definition, and replaces one whose hash differs.
// It has frozen the format of that hash, but does not export its functions.

// NetworkHash returns the value of api.ConfigHashLabel for a network.
func NetworkHash(config types.NetworkConfig) (string, error) { return configHash(config) }

// VolumeHash returns the value of api.ConfigHashLabel for a volume.
func VolumeHash(config types.VolumeConfig) (string, error) {
	config.Driver = cmp.Or(config.Driver, "local")
	return configHash(config)
}

func configHash[Config types.NetworkConfig | types.VolumeConfig](config Config) (string, error) {
	text, err := json.Marshal(config)
	return digest.FromBytes(text).Encoded(), err
}
