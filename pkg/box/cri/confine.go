package cri

import (
	"fmt"
	"os"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/corebox-os/corebox/pkg/box/internal/apparmor"
)

// confine sets what a container may do.
func confine(host *container.HostConfig, security *runtime.LinuxContainerSecurityContext, kernel apparmor.Host) error {
	if security.GetNoNewPrivs() {
		host.SecurityOpt = append(host.SecurityOpt, "no-new-privileges")
	}
	if err := setSeccomp(host, security); err != nil {
		return err
	}
	return setAppArmor(host, security, kernel)
}

func setSeccomp(host *container.HostConfig, security *runtime.LinuxContainerSecurityContext) error {
	profile, err := chooseProfile(security.GetSeccomp(), security.GetSeccompProfilePath()) //nolint:staticcheck // clients may still send it
	switch {
	case err != nil:
		return err
	case profile == nil, security.GetPrivileged(), profile.GetProfileType() == runtime.SecurityProfile_Unconfined:
		host.SecurityOpt = append(host.SecurityOpt, "seccomp=unconfined")
	case profile.GetProfileType() == runtime.SecurityProfile_Localhost:
		text, err := os.ReadFile(profile.GetLocalhostRef())
		if err != nil {
			return invalid("cannot use the seccomp profile: " + err.Error())
		}
		host.SecurityOpt = append(host.SecurityOpt, "seccomp="+string(text))
	}
	return nil
}

func setAppArmor(host *container.HostConfig, security *runtime.LinuxContainerSecurityContext, kernel apparmor.Host) error {
	profile, err := chooseProfile(security.GetApparmor(), security.GetApparmorProfile()) //nolint:staticcheck // clients may still send it
	switch {
	case err != nil:
		return err
	case profile.GetProfileType() == runtime.SecurityProfile_Unconfined:
		host.SecurityOpt = append(host.SecurityOpt, "apparmor="+apparmor.Unconfined)
	case profile.GetProfileType() == runtime.SecurityProfile_Localhost:
		if !kernel.Enabled() {
			return errdefs.ErrNotImplemented.WithMessage(fmt.Sprintf("cannot use the profile %s: AppArmor is not supported by the host", profile.GetLocalhostRef()))
		}
		host.SecurityOpt = append(host.SecurityOpt, "apparmor="+profile.GetLocalhostRef())
		return kernel.Ensure(profile.GetLocalhostRef())
	}
	return nil
}

// chooseProfile returns the profile of the current field, else that of the deprecated one, else nil.
// As in containerd, a name in either may begin with localhost/.
func chooseProfile(current *runtime.SecurityProfile, deprecated string) (*runtime.SecurityProfile, error) {
	const prefix = "localhost/"
	kind, name := current.GetProfileType(), current.GetLocalhostRef()
	switch {
	case current != nil:
	case deprecated == "":
		return nil, nil
	case deprecated == "runtime/default", deprecated == "docker/default":
		kind = runtime.SecurityProfile_RuntimeDefault
	case deprecated == "unconfined":
		kind = runtime.SecurityProfile_Unconfined
	case strings.HasPrefix(deprecated, prefix):
		kind, name = runtime.SecurityProfile_Localhost, deprecated
	default:
		return nil, invalid(fmt.Sprintf("cannot use the profile %q: use runtime/default, unconfined or localhost/NAME", deprecated))
	}
	name = strings.TrimPrefix(name, prefix)
	if kind == runtime.SecurityProfile_Localhost && name == "" {
		return nil, invalid("cannot use a localhost profile without a name")
	}
	return &runtime.SecurityProfile{ProfileType: kind, LocalhostRef: name}, nil
}
