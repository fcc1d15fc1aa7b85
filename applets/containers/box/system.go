package box

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	docker "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/completion"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"github.com/corebox-os/corebox/pkg/box/spec"
)

// addSystems adds the verbs for system containers: launch is docker's run with other defaults,
// console its attach.
func addSystems(root *cobra.Command, c command.Cli) {
	run, _, runErr := root.Find([]string{"run"})
	attach, _, attachErr := root.Find([]string{"attach"})
	if runErr != nil || attachErr != nil {
		return
	}
	launch := &cobra.Command{
		Use: "launch [OPTIONS] IMAGE|FILE... [NAME]", Short: "Start a system container, which boots its own init",
		Long: "Start a system container, which boots its own init.\n" +
			"FILE is an image for LXC or Incus: one archive, or a root file system (rootfs.tar.xz, rootfs.squashfs) and its meta.tar.xz.\nThe options are those of 'run'.",
		Args: docker.RequiresMinArgs(1), DisableFlagsInUseLine: true, ValidArgsFunction: completion.ImageNames(c, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			image, name, err := imageOf(cmd.Context(), c, args)
			if err != nil {
				return err
			}
			options := [][2]string{{"detach", "true"}, {"tty", "true"}, {"interactive", "true"}, {"annotation", spec.SystemAnnotation + "=true"}}
			for _, o := range [][2]string{{"name", name}, {"hostname", name}, {"restart", "unless-stopped"}, {"stop-timeout", "60"}} {
				if !run.Flags().Changed(o[0]) && o[1] != "" && !(o[0] == "restart" && run.Flags().Changed("rm")) {
					options = append(options, o)
				}
			}
			for _, o := range options {
				if err := run.Flags().Set(o[0], o[1]); err != nil {
					return err
				}
			}
			run.SetContext(cmd.Context())
			return run.RunE(run, []string{image})
		},
	}
	launch.Flags().AddFlagSet(run.Flags())
	var escape string
	console := &cobra.Command{
		Use: "console [OPTIONS] CONTAINER", Short: "Attach to the console of a system container",
		Args: docker.ExactArgs(1), ValidArgsFunction: completion.ContainerNames(c, false),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := errors.Join(attach.Flags().Set("detach-keys", escape), attach.Flags().Set("sig-proxy", "false")); err != nil {
				return err
			}
			if c.Out().IsTerminal() {
				fmt.Fprintf(c.Err(), "Console of %s: press Enter for a prompt, %s to detach.\n", args[0], strings.ReplaceAll(escape, ",", " "))
			}
			attach.SetContext(cmd.Context())
			return attach.RunE(attach, args)
		},
	}
	console.Flags().StringVarP(&escape, "escape", "e", "ctrl-a,q", "Key sequence for detaching")
	root.AddCommand(launch, console)
}

// imageOf returns the image that the arguments of launch mean, after it is loaded if they are
// files, and the container's name if there is one.
func imageOf(ctx context.Context, c command.Cli, args []string) (image, name string, err error) {
	var files []string
	for len(files) < min(2, len(args)) {
		file := args[len(files)]
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			if len(files) == 0 && (strings.HasPrefix(file, ".") || strings.HasPrefix(file, "/")) {
				return "", "", fmt.Errorf("cannot use the image %s: there is no such file", file)
			}
			break
		}
		files = append(files, file)
	}
	rest := args[max(1, len(files)):]
	if len(rest) > 1 {
		return "", "", fmt.Errorf("unexpected argument %q: only the container name follows the image", rest[1])
	}
	if len(rest) == 1 {
		name = rest[0]
	}
	if len(files) == 0 {
		return args[0], name, nil
	}
	image, err = load(ctx, c, files)
	return image, name, err
}

// load sends files to the engine, and returns the name of the image that they are.
func load(ctx context.Context, c command.Cli, files []string) (image string, err error) {
	read, write := io.Pipe()
	go func() { write.CloseWithError(pack(write, files)) }()
	defer read.Close()
	result, err := c.Client().ImageLoad(ctx, read, client.ImageLoadWithQuiet(true))
	if err != nil {
		return "", err
	}
	defer result.Close()
	for messages := json.NewDecoder(result); ; {
		var m jsonstream.Message
		if err := messages.Decode(&m); err == io.EOF {
			break
		} else if err != nil {
			return "", err
		}
		if m.Error != nil {
			return "", m.Error
		}
		if _, loaded, ok := strings.Cut(strings.TrimSpace(m.Stream), ": "); ok {
			image = loaded
		}
	}
	if image == "" {
		return "", fmt.Errorf("no image found in %s", strings.Join(files, " and "))
	}
	return image, nil
}

// pack writes one file as it is, and two as an archive.
func pack(w io.Writer, files []string) error {
	out := tar.NewWriter(w)
	for _, path := range files {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		info, err := file.Stat()
		if err != nil {
			return err
		}
		if len(files) == 1 && !strings.HasSuffix(path, ".squashfs") {
			_, err := io.Copy(w, file)
			return err
		}
		if err := out.WriteHeader(&tar.Header{Name: filepath.Base(path), Mode: 0o600, Size: info.Size()}); err != nil {
			return err
		}
		if _, err := io.Copy(out, file); err != nil {
			return err
		}
	}
	return out.Close()
}
