package box

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/usage"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

// settle is how long the first look lasts, against which the first picture is measured.
const settle = 500 * time.Millisecond

// addTop makes docker's top show all containers, live, when it gets none.
func addTop(root *cobra.Command, docker command.Cli) {
	top, _, err := root.Find([]string{"top"})
	if err != nil {
		return
	}
	v := topView{docker: docker, before: map[string]usage.Sample{}}
	var batch bool
	var times int
	var delay time.Duration
	top.Use = "top [OPTIONS] [CONTAINER [ps OPTIONS]]"
	top.Short = "Display the running processes of a container, or the live resource usage of all containers"
	top.Flags().BoolVarP(&batch, "batch", "b", false, "Batch mode: print plain text")
	top.Flags().IntVarP(&times, "iterations", "n", 0, "Exit after this many refreshes")
	top.Flags().DurationVarP(&delay, "delay", "d", 2*time.Second, "Refresh interval")
	top.Flags().StringVar(&v.order, "sort", "CPU", "Sort by this column, descending: "+strings.Join(usage.Orders, ", "))
	one := top.RunE
	top.Args = nil
	top.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return one(cmd, args)
		}
		if v.order = strings.ToUpper(v.order); !slices.Contains(usage.Orders, v.order) {
			return fmt.Errorf("cannot sort by %q: use one of %s", v.order, strings.Join(usage.Orders, ", "))
		}
		if _, err := v.picture(cmd.Context()); err != nil {
			return err
		}
		time.Sleep(settle)
		if batch {
			return v.print(cmd.Context(), times, delay)
		}
		s, err := screen.Begin(os.Stdin, os.Stdout)
		if err != nil {
			return errors.New("standard output is not a terminal: use 'box top -b -n 1'")
		}
		defer s.End()
		return v.show(cmd.Context(), s, times, delay)
	}
}

type topView struct {
	docker command.Cli
	order  string
	before map[string]usage.Sample
}

func (v *topView) print(ctx context.Context, times int, delay time.Duration) error {
	for i := 1; ; i++ {
		text, err := v.picture(ctx)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintln(v.docker.Out(), text); err != nil || i == times {
			return err
		}
		if !clock.Sleep(ctx, delay) {
			return nil
		}
	}
}

func (v *topView) show(ctx context.Context, s *screen.Session, times int, delay time.Duration) error {
	for i := 1; ; i++ {
		text, err := v.picture(ctx)
		if err != nil {
			return err
		}
		if err := s.Draw(text + "\nC M N D A sort by CPU, memory, network, disk, name; q quits"); err != nil || i == times {
			return err
		}
		key, err := s.Key(delay)
		if err != nil || key == 'q' || key == screen.Interrupt {
			return err
		}
		if order, ok := map[rune]string{'c': "CPU", 'm': "MEM", 'n': "NET", 'd': "DISK", 'a': "NAME"}[rune(key|0x20)]; ok {
			v.order = order
		}
	}
}

// picture asks for all containers at once, and compares with the time before.
func (v *topView) picture(ctx context.Context) (string, error) {
	list, err := v.docker.Client().ContainerList(ctx, client.ContainerListOptions{})
	if err != nil {
		return "", err
	}
	samples := make([]usage.Sample, len(list.Items))
	var all errgroup.Group
	all.SetLimit(16)
	for i, c := range list.Items {
		all.Go(func() error {
			samples[i] = usage.Sample{Name: strings.TrimPrefix(c.Names[0], "/"), Image: c.Image, Status: c.Status}
			stats, err := v.docker.Client().ContainerStats(ctx, c.ID, client.ContainerStatsOptions{})
			if err != nil {
				return nil // it has ended since
			}
			defer stats.Body.Close()
			if json.NewDecoder(stats.Body).Decode(&samples[i].StatsResponse) == nil {
				samples[i].At = time.Now()
			}
			return nil
		})
	}
	all.Wait()
	now, running := map[string]usage.Sample{}, 0
	for i, c := range list.Items {
		if c.State == container.StateRunning {
			running++
		}
		if !samples[i].At.IsZero() {
			now[c.ID] = samples[i]
		}
	}
	text := usage.Table(usage.Compare(v.before, now), v.order)
	v.before = now
	return fmt.Sprintf("%s  %d containers run\n\n%s", time.Now().Format(time.TimeOnly), running, text), nil
}
