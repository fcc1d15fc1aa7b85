package engine

import (
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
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
	if err := blob.Decode(e.Images.Blobs, i.ID, &file); err != nil {
		return 0, fmt.Errorf("cannot read the configuration of image %s: %w", i.ID, err)
	}
	return file.Config.Healthcheck.StartInterval, nil
}
