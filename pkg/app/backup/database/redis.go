package database

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
	"github.com/corebox-os/corebox/pkg/app/reconcile/engine"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// This file is for Valkey too.

var (
	// requirepass matches the setting in a script or a configuration file.
	requirepass = regexp.MustCompile(`(?m)^[^#\n]*?requirepass[ \t]+(?:"([^"]*)"|'([^']*)'|(\$\([^)]*\)|\S+))`)
	catOfFile   = regexp.MustCompile(`^\$\((?:cat |<) *"?([^")]+)"?\)$`)
	configFile  = regexp.MustCompile(`[^\s"'=]+\.conf\b`)
)

// redisLogins reads the container's command, because the server overwrites its own arguments.
func redisLogins(c *container) []login {
	words := slices.Concat(c.Config.Entrypoint, c.Config.Cmd)
	passwords := []string{""}
	if at := slices.Index(words, "--requirepass"); at >= 0 && at+1 < len(words) {
		passwords = append(passwords, words[at+1])
	}
	text := strings.Join(append(words, c.variable("REDIS_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS")), "\n")
	for _, file := range configFile.FindAllString(text, -1) {
		text += "\n" + c.read(file)
	}
	expand := func(word string) string { return os.Expand(word, func(name string) string { return c.env[name] }) }
	for _, match := range requirepass.FindAllStringSubmatch(text, -1) {
		word := strings.Join(match[1:], "")
		if file := catOfFile.FindStringSubmatch(word); file != nil {
			word = strings.TrimRight(c.read(expand(file[1])), "\n")
		}
		passwords = append(passwords, expand(word), word)
	}
	for _, name := range []string{"REDIS_PASSWORD", "VALKEY_PASSWORD", "REDISCLI_AUTH", "VALKEYCLI_AUTH", "REDIS_HOST_PASSWORD", "REDIS_PASS"} {
		passwords = append(passwords, c.variable(name))
	}
	return lists.Map(passwords, func(password string) login { return login{password: password} })
}

// askRedis returns the response, which may be an error message.
func askRedis(ctx context.Context, s *Server, request ...string) (string, error) {
	c := command.Command{Words: []string{s.client, "--raw"}}
	if s.login.password != "" {
		c.Env = []string{"REDISCLI_AUTH=" + s.login.password, "VALKEYCLI_AUTH=" + s.login.password}
	}
	if len(s.listeners.sockets) > 0 {
		c.Words = append(c.Words, "-s", s.listeners.sockets[0])
	} else {
		address := dialable(s.listeners.ports[0])
		c.Words = append(c.Words, "-h", address.Addr().String(), "-p", strconv.Itoa(int(address.Port())))
	}
	c.Words = append(c.Words, request...)
	return s.output(ctx, c)
}

// persistence returns the lines of that section of INFO, such as "loading:0".
func persistence(ctx context.Context, s *Server) ([]string, error) {
	text, err := askRedis(ctx, s, "INFO", "persistence")
	if err == nil && !strings.Contains(text, "\nloading:") {
		return nil, errRefused
	}
	return strings.Fields(text), err
}

func logInToRedis(ctx context.Context, s *Server) error {
	err := s.tryLogins(redisLogins(s.container), func() error {
		info, err := persistence(ctx, s)
		if slices.Contains(info, "loading:1") {
			return errStarting
		}
		return err
	})
	if err != nil {
		return err
	}
	if isNeeded, err := needsSave(ctx, s); !isNeeded {
		return err
	}
	response, err := askRedis(ctx, s, "BGSAVE", "no-such-option") // which starts no save
	if strings.HasPrefix(response, "NOPERM") || strings.HasPrefix(response, "ERR unknown command") {
		return obstacle("its command BGSAVE is disabled")
	}
	return err
}

// needsSave is false if the server appends each write to a file, or is a cache that saves nothing.
func needsSave(ctx context.Context, s *Server) (bool, error) {
	info, err := persistence(ctx, s)
	if err != nil || slices.Contains(info, "aof_enabled:1") {
		return false, err
	}
	schedule, err := askRedis(ctx, s, "CONFIG", "GET", "save")
	return err == nil && strings.TrimSpace(schedule) != "save", err
}

// isReadingSnapshot tells without a login that Redis, which listens from its start, is still loading.
func (s *Server) isReadingSnapshot() bool {
	return slices.ContainsFunc(s.process.openFiles(), func(file string) bool { return strings.HasSuffix(file, ".rdb") })
}

// Save returns when the server's files have every write from before the call. It is for the method SaveFirst.
func (s *Server) Save(ctx context.Context) error {
	if s.Method != SaveFirst {
		return nil
	}
	if err := saveRedis(ctx, s); err != nil {
		return fmt.Errorf("cannot make %s save its data: %w", s.Engine, err)
	}
	keys, err := countKeys(ctx, s)
	if err != nil {
		return fmt.Errorf("cannot count the keys of %s: %w", s.Engine, err)
	}
	s.Keys = keys
	return nil
}

// countKeys returns -1 for a cache, which is a server that saves nothing, or may evict any key.
func countKeys(ctx context.Context, s *Server) (int, error) {
	info, err := askRedis(ctx, s, "INFO")
	if err != nil {
		return 0, err
	}
	isSaved, err := needsSave(ctx, s)
	if err != nil {
		return 0, err
	}
	lines := strings.Fields(info)
	persists := isSaved || slices.Contains(lines, "aof_enabled:1")
	evicts := strings.Contains(info, "\nmaxmemory_policy:allkeys-") && !slices.Contains(lines, "maxmemory:0")
	if !persists || evicts || !strings.Contains(info, "# Keyspace") {
		return -1, nil
	}
	lasting := 0
	for _, line := range lines {
		var database, keys, expiring int
		if _, err := fmt.Sscanf(line, "db%d:keys=%d,expires=%d", &database, &keys, &expiring); err == nil {
			lasting += keys - expiring
		}
	}
	return lasting, nil
}

func saveRedis(ctx context.Context, s *Server) error {
	isNeeded, err := needsSave(ctx, s)
	if !isNeeded {
		return err
	}
	err = engine.Await(ctx, func() (bool, error) { // a save that is under way may have begun before the call
		response, err := askRedis(ctx, s, "BGSAVE")
		hasBegun := strings.HasPrefix(response, "Background saving started")
		isBusy := strings.Contains(response, "in progress") || strings.Contains(response, "child process")
		if err == nil && !hasBegun && !isBusy {
			return false, errors.New("it has refused BGSAVE")
		}
		return hasBegun, err
	})
	if err != nil {
		return err
	}
	var info []string
	err = engine.Await(ctx, func() (bool, error) {
		info, err = persistence(ctx, s)
		return slices.Contains(info, "rdb_bgsave_in_progress:0"), err
	})
	if err == nil && !slices.Contains(info, "rdb_last_bgsave_status:ok") {
		return errors.New("BGSAVE has failed; its log says why")
	}
	return err
}
