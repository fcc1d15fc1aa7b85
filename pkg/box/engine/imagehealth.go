package engine

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// StartInterval returns HEALTHCHECK's --start-interval of an image, which v1.Config has no field for.
func (e *Engine) StartInterval(i *image.Image) (time.Duration, error) {
	if i.Config.Config.Healthcheck == nil {
		return 0, nil
	}
	var file struct {
		Config struct {
			Healthcheck struct{ StartInterval time.Duration }
		}
	}
	data, err := e.Images.Blobs.Read(i.ID)
	if err == nil {
		err = json.Unmarshal(data, &file)
	}
	if err != nil {
		return 0, fmt.Errorf("cannot read the configuration of image %s: %w", i.ID, err)
	}
	return file.Config.Healthcheck.StartInterval, nil
}
