package engine

import (
	"github.com/corebox-os/corebox/pkg/box/internal/apparmor"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

const appArmor = apparmor.Host("/")

// AppArmorProfile returns the name of the container's profile, or "" if it has none. The init of
// a system container has to mount, so it is exempt.
func (r *Record) AppArmorProfile() string {
	return appArmor.Choose(r.Host, !r.DefaultProfile || spec.IsSystem(r.Host))
}

// loadProfile returns the profile for the runtime. "unconfined" needs no change.
func loadProfile(r *Record) (string, error) {
	profile := r.AppArmorProfile()
	if profile == apparmor.Unconfined {
		return "", nil
	}
	return profile, appArmor.Ensure(profile)
}
