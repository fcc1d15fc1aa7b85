package engine

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/disk/quota"
)

// diskLimit is how many bytes of the disk a container may write beside its volumes; 0 is no
// limit. (--storage-opt size=)
func diskLimit(host *container.HostConfig) (int64, error) {
	for name := range host.StorageOpt {
		if name != "size" {
			return 0, wrong("unknown storage option %s: only size is supported", name)
		}
	}
	text, ok := host.StorageOpt["size"]
	if !ok {
		return 0, nil
	}
	limit, err := units.RAMInBytes(text)
	if err != nil || limit <= 0 {
		return 0, wrong("invalid size of the container's disk: %q", text)
	}
	return limit, nil
}

func (e *Engine) checkDiskLimit(host *container.HostConfig) error {
	limit, err := diskLimit(host)
	if err != nil || limit == 0 {
		return err
	}
	if err := quota.Check(e.config.Root); err != nil {
		return wrong("cannot limit what the container writes to %s: %v", e.config.Root, err)
	}
	return nil
}

// project is the number of a container for the kernel's quotas. Two with the same eight
// digits would share their limits.
func project(id string) (uint32, error) {
	n, err := strconv.ParseUint(id[:8], 16, 32)
	return uint32(max(n, 1)), err // 0 is for all that have none
}

// limitDisk holds a container to its limit.
func (e *Engine) limitDisk(r *Record) error {
	limit, err := diskLimit(r.Host)
	if err != nil || limit == 0 {
		return err
	}
	number, err := project(r.ID)
	if err != nil {
		return err
	}
	// overlayfs moves files from its work folder to the upper one, which the kernel allows only
	// within one project.
	return quota.Limit(number, limit, e.upper(r.ID), e.work(r.ID))
}

// freeDisk lets go of the number of a container that is removed.
func (e *Engine) freeDisk(r *Record) error {
	if limit, err := diskLimit(r.Host); err != nil || limit == 0 {
		return nil
	}
	number, err := project(r.ID)
	if err == nil {
		err = quota.Release(number, e.config.Root)
	}
	if err != nil && !errors.Is(err, quota.ErrNone) {
		return fmt.Errorf("cannot release its disk quota: %w", err)
	}
	return nil
}
