package composefile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	composecli "github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/pkg/kvfile"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/standin"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// This file reads the files of variables and labels. Compose would read them without a limit, and several times.

const (
	// maxInput bounds a Compose file, and a file of variables or labels.
	maxInput = 1 << 20
	// maxExpansion bounds the text that aliases insert into a project, and also the text that variables insert.
	maxExpansion = 16 << 20
	// pipeWait is the time that a program has to write a file of variables to a pipe.
	pipeWait = 10 * time.Second
	// oddSpaces come with text that is pasted from a web page, and no parser takes them for spaces.
	oddSpaces = "\u00a0\u202f\u200b"
)

func readLimited(name string) ([]byte, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(file, maxInput+1))
	if len(text) > maxInput {
		return nil, fmt.Errorf("it is larger than %d MiB", maxInput>>20)
	}
	return text, cmp.Or(err, standin.CheckContent(text))
}

// isStream reports whether a name is a pipe or a device, which can block, and can be read only once.
func isStream(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.Mode().IsRegular() && !info.IsDir() && name != os.DevNull
}

// readOnce returns the same text each time, also for a pipe.
func (r *reader) readOnce(ctx context.Context, name string) ([]byte, error) {
	if r.request.Checkout.IsOnReplica() || r.request.Checkout != nil && !isStream(name) {
		return r.readFromCheckout(name)
	}
	if !isStream(name) {
		return readLimited(name)
	}
	if text, isRead := r.streams[name]; isRead {
		return text, nil
	}
	var text []byte
	done := make(chan error, 1)
	go func() { // nothing can interrupt the opening of a pipe, so this may last until the command exits
		var err error
		text, err = readLimited(name)
		done <- err
	}()
	ctx, cancel := context.WithTimeout(ctx, pipeWait)
	defer cancel()
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("it is a pipe or a device, and did not end within %s", pipeWait)
	case err := <-done:
		if err == nil && len(text) == 0 {
			return nil, errors.New("it is a pipe that is empty, or that this command has read already; save the variables to a file")
		}
		r.streams[name] = text
		return text, err
	}
}

// insert returns the value of a variable, or "" once variables have inserted too much, which checkInserted then reports.
func (r *reader) insert(value string) string {
	if r.inserted.Add(int64(len(value))) > maxExpansion {
		return ""
	}
	return value
}

func (r *reader) checkInserted(otherwise error) error {
	if r.inserted.Load() > maxExpansion {
		return fmt.Errorf("the project's variables expand to more than %d MiB", maxExpansion>>20)
	}
	return otherwise
}

// readVariables returns the variables of some files. Where a value refers to a variable, the variables of outer come first.
func (r *reader) readVariables(ctx context.Context, outer types.Mapping, files []types.EnvFile) (types.Mapping, error) {
	own := types.Mapping{}
	lookup := func(variable string) (string, bool) {
		r.noteVariable(variable)
		value, found := outer[variable]
		if !found {
			value, found = own[variable]
		}
		return r.insert(value), found
	}
	parse := r.parseVariables
	if r.request.Checkout != nil {
		parse = r.parseFromCheckout
	}
	for _, file := range files {
		text, err := r.readOnce(ctx, file.Path)
		if errors.Is(err, fs.ErrNotExist) && !bool(file.Required) {
			r.trail.files[file.Path] = []byte{} // so that an export puts no other variables there
			continue
		}
		if absent, is := errors.AsType[absentVariables](err); is && r.isBlind() {
			r.noteUnknown("%s is not in the directory, so the cluster needs the secret %s", filepath.Base(file.Path), absent.secret)
			continue
		}
		if err != nil {
			return nil, cli.Cannot("read", file.Path, err)
		}
		r.trail.files[file.Path] = text
		isUTF16 := bytes.HasPrefix(text, []byte{0xff, 0xfe}) || bytes.HasPrefix(text, []byte{0xfe, 0xff})
		if isUTF16 { // as Windows PowerShell writes it
			text = document.Normalize(text)
		}
		if err := r.checkLines(file.Path, string(text)); err != nil {
			return nil, err
		}
		err = parse(text, file, own, lookup)
		if err := checkPlaintext(file.Path, text, own, err == nil); err != nil && !r.request.Identify { // a status needs only the project's name
			return nil, err
		}
		if err := r.checkInserted(err); err != nil {
			return nil, err
		}
		for variable, value := range own {
			if !utf8.ValidString(value) {
				return nil, notUTF8(file.Path, variable)
			}
		}
	}
	return own, nil
}

// checkPlaintext goes by the values of a file that was parsed, because the cluster's secret may replace its ciphertexts.
func checkPlaintext(file string, text []byte, values types.Mapping, isParsed bool) error {
	if !isParsed {
		if err := standin.CheckSecret(text); err != nil {
			return cli.Cannot("read", file, err)
		}
		return nil
	}
	delete(values, "sops_mac") // the checksum of the file, and no variable
	for _, variable := range slices.Sorted(maps.Keys(values)) {
		if err := standin.CheckSecret([]byte(values[variable])); err != nil {
			return fmt.Errorf("%s: cannot use the value of %s: %w", file, variable, err)
		}
	}
	return nil
}

func notUTF8(file, variable string) error {
	return fmt.Errorf("%s: the value of %s is not UTF-8; save the file in that encoding", file, variable)
}

func (r *reader) parseVariables(text []byte, file types.EnvFile, into types.Mapping, lookup dotenv.LookupFn) error {
	if file.Format != "raw" { // only the command `docker compose` registers that format, and a workstation does not link it
		if _, err := substitutionCost(string(text)); err != nil {
			return fmt.Errorf("%s: %w", file.Path, err)
		}
		defer r.dollars.unmark(file.Path, into)
		return dotenv.ParseWithFormat(bytes.NewReader(text), file.Path, into, r.dollars.marking(string(text), lookup), file.Format)
	}
	lines, err := kvfile.ParseFromReader(bytes.NewReader(text), lookup)
	if err != nil { // the error quotes the line, which may have a password
		return fmt.Errorf("cannot read %s: the format raw takes lines of NAME=VALUE in UTF-8, of up to 64 KiB each", file.Path)
	}
	maps.Copy(into, types.NewMapping(lines))
	return nil
}

func required(names []string) (files []types.EnvFile) {
	return lists.Map(names, func(name string) types.EnvFile { return types.EnvFile{Path: name, Required: true} })
}

// checkLines finds what the parser would silently read as something else than was typed.
func (r *reader) checkLines(name, text string) error {
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.Contains(strings.TrimSpace(line), "\r"):
			return fmt.Errorf("%s:%d: lines end with a carriage return alone, and would be read as one; save the file with LF or CRLF line ends", name, i+1)
		case strings.ContainsAny(line, oddSpaces) && !strings.HasPrefix(line, "#"):
			r.warnf("%s:%d has a no-break or zero-width space, which is not read as a space; retype the line if it was pasted", name, i+1)
		}
	}
	return nil
}

// findVariables returns options with the shell's variables and the variables of the request's env files, by default .env.
// It also returns the files' variables alone, before the shell's variables have replaced any of them.
func (r *reader) findVariables(ctx context.Context) (*composecli.ProjectOptions, types.Mapping, error) {
	options, err := composecli.NewProjectOptions(r.request.Files,
		composecli.WithWorkingDirectory(r.request.Dir), composecli.WithOsEnv, composecli.WithEnvFiles(r.request.EnvFiles...))
	if err != nil {
		return nil, nil, err
	}
	if r.request.Checkout != nil {
		options.Environment["PWD"] = r.projectDir()
		files := []types.EnvFile{{Path: r.projectEnvFile()}} // it need not exist, if the last deploy by hand has the variables
		own, err := r.readVariables(ctx, options.Environment, files)
		r.addByHand(options.Environment.Merge(own))
		return options, own, err
	}
	if dir, err := os.Getwd(); err == nil { // Windows has no such variable
		options.Environment.Merge(types.Mapping{"PWD": dir})
	}
	own, err := r.readVariables(ctx, options.Environment, required(options.EnvFiles))
	options.Environment.Merge(own)
	return options, own, err
}

// readServiceFiles adds what is in env_file and label_file to each service and its hooks.
func (r *reader) readServiceFiles(ctx context.Context) error {
	for _, name := range r.project.ServiceNames() {
		s := r.project.Services[name]
		containers := []*types.ContainerSpec{&s.ContainerSpec}
		for i := range s.PreStart {
			containers = append(containers, &s.PreStart[i].ContainerSpec)
		}
		for _, c := range containers {
			if err := r.readContainerFiles(ctx, c); err != nil {
				return r.sources.at("services."+name, fmt.Errorf("service %s: %w", name, err))
			}
		}
		if s.Build != nil {
			if err := r.dollars.checkAll(s.Build.Args.ToMapping()); err != nil {
				return fmt.Errorf("service %s: %w", name, err)
			}
		}
		r.project.Services[name] = s
	}
	return nil
}

func (r *reader) readContainerFiles(ctx context.Context, c *types.ContainerSpec) error {
	written := c.Environment.Resolve(r.project.Environment.Resolve)
	variables, err := r.readVariables(ctx, r.project.Environment.Clone().Merge(written.ToMapping()), c.EnvFiles)
	if err != nil {
		return err
	}
	c.Environment = variables.ToMappingWithEquals().OverrideBy(written)
	labels, err := r.readVariables(ctx, nil, required(c.LabelFiles))
	for label, value := range labels {
		if _, isWritten := c.Labels[label]; !isWritten {
			c.Labels = c.Labels.Add(label, value)
		}
	}
	err = cmp.Or(err, checkPlaintext("environment", nil, c.Environment.ToMapping(), true))
	return cmp.Or(err, r.dollars.checkAll(c.Environment.ToMapping()), r.dollars.checkAll(c.Labels))
}
