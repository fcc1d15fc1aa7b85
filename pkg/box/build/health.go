package build

import (
	"encoding/json"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
)

// fullConfig is an image's configuration with the start interval of its health check, which
// go-containerregistry's types lack.
type fullConfig struct {
	v1.ConfigFile
	Config struct {
		v1.Config
		Healthcheck struct {
			v1.HealthConfig
			StartInterval time.Duration
		}
	} `json:"config"`
}

func startInterval(store *image.Store, i *image.Image) (time.Duration, error) {
	var full fullConfig
	err := blob.Decode(store.Blobs, i.ID, &full)
	return full.Config.Healthcheck.StartInterval, err
}

func encodeConfig(config *v1.ConfigFile, startInterval time.Duration) ([]byte, error) {
	if startInterval == 0 || config.Config.Healthcheck == nil {
		return json.Marshal(config)
	}
	full := fullConfig{ConfigFile: *config}
	full.Config.Config = config.Config
	full.Config.Healthcheck.HealthConfig, full.Config.Healthcheck.StartInterval = *config.Config.Healthcheck, startInterval
	return json.Marshal(full)
}
