package engine_test

import (
	"context"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/spec"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func annotated(key, value string) *container.HostConfig {
	return &container.HostConfig{NetworkMode: "none", Annotations: map[string]string{key: value}}
}

func TestTimezone(t *testing.T) {
	for name, users := range map[string]*engine.UserRange{"plain": nil, "user namespace": {First: 200000, Size: 65536}} {
		t.Run(name, func(t *testing.T) {
			settings := enginetest.Config(t)
			settings.Users = users
			e := enginetest.StartWith(t, settings)
			host := annotated(spec.TimezoneAnnotation, "Asia/Tokyo")
			host.ReadonlyRootfs = true
			require.Equal(t, "+0900 0 644", output(t, e, "date +%z; stat -c '%u %a' /etc/localtime", container.CreateRequest{HostConfig: host}))

			// The first run stands for an image that has the zone.
			const script = "readlink /etc/localtime || { mkdir -p /usr/share/zoneinfo/Asia && cp /etc/localtime /usr/share/zoneinfo/Asia/Tokyo; }"
			c, err := e.Create("", container.CreateRequest{Config: shell(script), HostConfig: annotated(spec.TimezoneAnnotation, "Asia/Tokyo")})
			require.NoError(t, err)
			follow(t, e, c)
			text, _ := follow(t, e, c)
			require.Equal(t, "../usr/share/zoneinfo/Asia/Tokyo\n", text)
		})
	}
}

func TestInvalidAnnotationsOfPodman(t *testing.T) {
	e := enginetest.Start(t)
	for _, host := range []*container.HostConfig{annotated(spec.TimezoneAnnotation, "../x"), annotated(spec.HealthActionAnnotation, "restart")} {
		_, err := e.Create("", container.CreateRequest{Config: shell("true"), HostConfig: host})
		require.ErrorContains(t, err, "invalid annotation")
	}
	c, err := e.Create("", container.CreateRequest{Config: shell("true"), HostConfig: annotated(spec.TimezoneAnnotation, "Asia")})
	require.NoError(t, err)
	require.ErrorContains(t, e.Start(c), `unknown time zone "Asia"`)
}

func TestAnUnhealthyContainerIsEnded(t *testing.T) {
	e := enginetest.Start(t)
	for action, want := range map[string]int{"kill": 137, "stop": 7} {
		config := shell("trap 'exit 7' TERM; touch /ready; sleep 60 & wait")
		config.Healthcheck = &container.HealthConfig{Test: []string{"CMD-SHELL", "test ! -e /ready"}, Interval: 20 * time.Millisecond, Retries: 2}
		c := start(t, e, "", container.CreateRequest{Config: config, HostConfig: annotated(spec.HealthActionAnnotation, action)})
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		_, err := e.Wait(ctx, c, container.WaitConditionNotRunning)
		cancel()
		require.NoError(t, err, action)
		require.Equal(t, want, c.Record().ExitCode, action)
	}
}

func TestATmpfsStartsWithTheFilesOfTheImage(t *testing.T) {
	host := &container.HostConfig{NetworkMode: "none", ReadonlyRootfs: true, Tmpfs: map[string]string{"/bin": "exec,tmpcopyup"}}
	require.Equal(t, "tmpfs", output(t, enginetest.Start(t), "touch /bin/new && stat -f -c %T /bin/new", container.CreateRequest{HostConfig: host}))
}
