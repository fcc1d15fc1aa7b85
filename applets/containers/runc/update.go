package runc

import (
	"os"

	"github.com/docker/go-units"
	"github.com/opencontainers/runtime-spec/specs-go"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

func updateFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "resources", Aliases: []string{"r"}, Usage: "read the limits from `FILE` in JSON, \"-\" is standard input"},
		&ucli.StringFlag{Name: "memory", Usage: "memory limit `SIZE`, such as 512m"},
		&ucli.StringFlag{Name: "memory-swap", Usage: "memory plus swap limit `SIZE`; -1 for unlimited"},
		&ucli.StringFlag{Name: "memory-reservation", Usage: "memory soft limit `SIZE`"},
		&ucli.Uint64Flag{Name: "cpu-period", Usage: "CPU period `TIME` in microseconds"},
		&ucli.Int64Flag{Name: "cpu-quota", Usage: "CPU quota `TIME` in microseconds"},
		&ucli.Uint64Flag{Name: "cpu-burst", Usage: "CPU burst `TIME` in microseconds"},
		&ucli.Uint64Flag{Name: "cpu-rt-period", Usage: "real-time period `TIME` in microseconds"},
		&ucli.Int64Flag{Name: "cpu-rt-runtime", Usage: "real-time runtime `TIME` in microseconds"},
		&ucli.Int64Flag{Name: "cpu-idle", Usage: "`1` for SCHED_IDLE, 0 for normal scheduling"},
		&ucli.Uint64Flag{Name: "cpu-share", Usage: "relative CPU `WEIGHT`"},
		&ucli.StringFlag{Name: "cpuset-cpus", Usage: "`CPUS`, such as 0-2,4"},
		&ucli.StringFlag{Name: "cpuset-mems", Usage: "memory `NODES`"},
		&ucli.Int64Flag{Name: "pids-limit", Usage: "`NUMBER` of processes"},
		&ucli.IntFlag{Name: "blkio-weight", Usage: "block I/O `WEIGHT`, 10 to 1000"},
		&ucli.StringFlag{Name: "l3-cache-schema", Usage: "L3 cache `SCHEMA` for resctrl"},
		&ucli.StringFlag{Name: "mem-bw-schema", Usage: "memory bandwidth `SCHEMA` for resctrl"},
	}
}

func update(ctx *ucli.Context, id string) error {
	limits, err := limits(ctx)
	if err != nil {
		return err
	}
	if cache, bandwidth := ctx.String("l3-cache-schema"), ctx.String("mem-bw-schema"); cache+bandwidth != "" {
		if err := containers(ctx).UpdateRDT(id, cache, bandwidth); err != nil {
			return err
		}
	}
	return containers(ctx).Update(id, limits)
}

// limits reads what is to change. What is not given stays as it is.
func limits(ctx *ucli.Context) (*specs.LinuxResources, error) {
	if path := ctx.String("resources"); path != "" {
		if path == "-" {
			path = os.Stdin.Name()
		}
		r := &specs.LinuxResources{}
		return r, runtime.ReadJSON(path, r)
	}
	r := &specs.LinuxResources{CPU: &specs.LinuxCPU{Cpus: ctx.String("cpuset-cpus"), Mems: ctx.String("cpuset-mems")}, Memory: &specs.LinuxMemory{}}
	for name, to := range map[string]**int64{"memory": &r.Memory.Limit, "memory-swap": &r.Memory.Swap, "memory-reservation": &r.Memory.Reservation} {
		text := ctx.String(name)
		if text == "" {
			continue
		}
		size := int64(-1)
		if text != "-1" {
			var err error
			if size, err = units.RAMInBytes(text); err != nil {
				return nil, cli.Usagef("invalid size %q for --%s: use a size like 512m", text, name)
			}
		}
		*to = &size
	}
	r.CPU.Period, r.CPU.Quota = given(ctx, "cpu-period", ctx.Uint64), given(ctx, "cpu-quota", ctx.Int64)
	r.CPU.RealtimePeriod, r.CPU.RealtimeRuntime = given(ctx, "cpu-rt-period", ctx.Uint64), given(ctx, "cpu-rt-runtime", ctx.Int64)
	r.CPU.Shares, r.CPU.Burst, r.CPU.Idle = given(ctx, "cpu-share", ctx.Uint64), given(ctx, "cpu-burst", ctx.Uint64), given(ctx, "cpu-idle", ctx.Int64)
	if limit := given(ctx, "pids-limit", ctx.Int64); limit != nil {
		r.Pids = &specs.LinuxPids{Limit: limit}
	}
	if ctx.IsSet("blkio-weight") {
		r.BlockIO = &specs.LinuxBlockIO{Weight: new(uint16(ctx.Int("blkio-weight")))}
	}
	return r, nil
}

// given returns the value of a flag, nil when it is not on the command line.
func given[T any](ctx *ucli.Context, flag string, value func(string) T) *T {
	if !ctx.IsSet(flag) {
		return nil
	}
	return new(value(flag))
}
