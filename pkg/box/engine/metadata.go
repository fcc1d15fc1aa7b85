package engine

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/confine"
	"github.com/corebox-os/corebox/pkg/box/internal/starter"
	"github.com/corebox-os/corebox/pkg/model/egress"
	group "github.com/corebox-os/corebox/pkg/model/project"
)

// This file decides which containers are kept from the metadata service although no deploy has labelled them.
// See docs/adr/0185-limits-of-a-container.md.

// earlierUnitsFile lists the services whose containers could read the metadata service under an earlier release.
const earlierUnitsFile = "metadata-units.json"

// WritesRules reports whether the settings let the engine filter packets.
func (e *Engine) WritesRules() bool { return !e.config.Open && !e.config.Network.NoFirewall }

// closesMetadata decides for a container of Docker's API. A deploy has decided for its own containers.
func (e *Engine) closesMetadata(ask container.CreateRequest) (bool, error) {
	if ask.Config == nil { // CreateMore refuses that
		return false, nil
	}
	canFilter := e.WritesRules()
	if mode := ask.HostConfig.NetworkMode; mode.IsHost() || mode.IsContainer() {
		_, err := confine.Identify("/") // only a cgroup v2 tells such a container's packets apart
		canFilter = canFilter && err == nil
	}
	isDeployed := ask.Labels[group.GroupLabel] != ""
	closes, err := egress.ClosesMetadata(ask.Labels, canFilter && !isDeployed)
	if err != nil {
		return false, wrong("%v", err)
	}
	return closes, nil
}

// limitLabels returns the labels from which the networks read where a container may connect to.
func (r *Record) limitLabels() map[string]string {
	if !r.More.NoMetadata || r.Config.Labels[egress.Label] != "" {
		return r.Config.Labels
	}
	labels := map[string]string{}
	maps.Copy(labels, r.Config.Labels)
	labels[egress.Label] = egress.NoMetadata
	return labels
}

// KeepsMetadataOpen reports whether a service is unchanged since a release that let its containers read the metadata service.
// A service creates its container anew at each start, so the container's record cannot say that.
func (e *Engine) KeepsMetadataOpen(service string) bool {
	return e.earlierUnits.IsUnchanged(nodeRoot(), service)
}

// loadEarlierUnits writes the list at its first call. That comes BEFORE the database is created, so a new engine lists none.
// After an error the engine still starts, as it must on a full disk.
func loadEarlierUnits(config Config) starter.Digests {
	file := filepath.Join(config.Root, earlierUnitsFile)
	units := starter.Digests{}
	err := jsonfile.Read(file, &units)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(filepath.Join(config.Root, databaseFile)); err == nil {
			units = starter.ReadDigests(nodeRoot())
		}
		err = jsonfile.Write(file, units, 0o600)
	}
	if err != nil {
		config.Log.WithError(err).Warn("cannot keep the list of the units whose containers may read the metadata service")
	}
	return units
}
