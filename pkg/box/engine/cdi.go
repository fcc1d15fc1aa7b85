package engine

import (
	"fmt"
	"maps"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"
	"tags.cncf.io/container-device-interface/pkg/cdi"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// CDIDirs returns the directories with specifications of the Container Device Interface.
func (e *Engine) CDIDirs() []string {
	if e.config.CDIDirs == nil {
		return slices.Clone(cdi.DefaultSpecDirs)
	}
	return slices.Clone(e.config.CDIDirs)
}

// readCDI reads the specifications as they are now, so the daemon watches no directory.
func (e *Engine) readCDI() *cdi.Cache {
	cache, _ := cdi.NewCache(cdi.WithAutoRefresh(false), cdi.WithSpecDirs(e.CDIDirs()...)) // never fails; see GetErrors
	return cache
}

// CDIDevices returns the qualified names of all CDI devices, and a warning for each invalid file.
func (e *Engine) CDIDevices() (names, warnings []string) {
	cache := e.readCDI()
	return cache.ListDevices(), cdiWarnings(cache)
}

func cdiWarnings(cache *cdi.Cache) (warnings []string) {
	failures := cache.GetErrors()
	for _, path := range slices.Sorted(maps.Keys(failures)) {
		for _, err := range failures[path] {
			warnings = append(warnings, fmt.Sprintf("cannot use the CDI specification %s: %v", path, err))
		}
	}
	return warnings
}

// injectDevices adds the device nodes, mounts, variables and hooks of the requested devices.
func (e *Engine) injectDevices(s *specs.Spec, requests []container.DeviceRequest) error {
	if len(requests) == 0 {
		return nil
	}
	cache := e.readCDI()
	names, err := spec.CDINames(requests, cache.ListDevices())
	if err == nil {
		_, err = cache.InjectDevices(s, names...)
	}
	if err == nil {
		return nil
	}
	message := fmt.Sprintf("CDI device injection failed: %v", err)
	for _, warning := range cdiWarnings(cache) {
		message += "; " + warning
	}
	return wrong("%s", message)
}
