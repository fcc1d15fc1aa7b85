package database

import (
	"cmp"
	"context"
	"io"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/command"
)

var (
	mongoEntries = regexp.MustCompile(`^(WiredTiger.*|.*\.wt|mongod\.lock|storage\.bson|journal|diagnostic\.data|_tmp)$`)
	// The next two match an option, or a line of the configuration that is no comment.
	mongoReplication = regexp.MustCompile(`(?m)^[^#\n]*\b(replSet|replSetName|shardsvr|configsvr|clusterRole)\b`)
	mongoDirectories = regexp.MustCompile(`(?mi)^--\w*directory(PerDB|ForIndexes)|^[^#\n]*directory(PerDB|ForIndexes)\W+true`)
	mongoNoJournal   = regexp.MustCompile(`(?m)^--nojournal$|^\s*journal:\s*\{?\s*enabled:\s*false`)
	mongoConfig      = regexp.MustCompile(`(?m)^(?:--config|-f)[=\n](.+)`)
)

func mongoOwns(_ Description, name string, _ bool) bool { return mongoEntries.MatchString(name) }

// mongoCommand puts the password on the first line of the input, from which the tools read no more than that line.
func mongoCommand(s *Server, program string, input io.Reader, args ...string) command.Command {
	uri := "mongodb://" + dialable(s.listeners.ports[0]).String() + "/?directConnection=true&serverSelectionTimeoutMS=10000"
	c := command.Command{Words: append([]string{program, "--uri=" + uri, "--archive"}, args...), Stdin: input}
	if s.login.user != "" {
		c.Words = append(c.Words, "--authenticationDatabase=admin", "--username="+s.login.user)
		c.Stdin = io.MultiReader(strings.NewReader(s.login.password+"\n"), cmp.Or(input, io.MultiReader()))
	}
	return c
}

// mongoSettings returns the server's options, each on a line, and its configuration file.
func mongoSettings(s *Server) string {
	settings := strings.Join(s.process.args, "\n")
	if file := mongoConfig.FindStringSubmatch(settings); file != nil {
		settings += "\n" + s.container.read(file[1])
	}
	return settings
}

// mongoNeedsStop is for the versions before 6.1, in which the journal can be turned off.
func mongoNeedsStop(s *Server) string {
	if mongoNoJournal.MatchString(mongoSettings(s)) {
		return "its journal is off"
	}
	return ""
}

// mongoRoot returns the zero value if the variables have no password.
func mongoRoot(c *container) login {
	password := c.variable("MONGO_INITDB_ROOT_PASSWORD", "MONGODB_INITDB_ROOT_PASSWORD", "MONGODB_ROOT_PASSWORD")
	if password == "" {
		return login{}
	}
	user := c.variable("MONGO_INITDB_ROOT_USERNAME", "MONGODB_INITDB_ROOT_USERNAME", "MONGODB_ROOT_USER")
	return login{user: cmp.Or(user, "root"), password: password}
}

func logInToMongo(ctx context.Context, s *Server) error {
	if err := s.checkDumper(); err != nil {
		return err
	}
	settings := mongoSettings(s)
	switch {
	case mongoReplication.MatchString(settings):
		return obstacle("it is a member of a replica set")
	case mongoDirectories.MatchString(settings):
		return obstacle("it keeps its data in subdirectories")
	case len(s.listeners.ports) == 0:
		return errStarting
	}
	return s.tryLogins([]login{mongoRoot(s.container), {}}, func() error {
		return s.run(ctx, mongoCommand(s, s.dumper, nil, "--db=admin", "--collection=system.version"))
	})
}

// surveyMongo counts no collections, because an image need not have a shell for that. It looks for a user's in the
// database "local", which a whole dump leaves out.
func surveyMongo(ctx context.Context, s *Server) error {
	args := []string{"--db=local"}
	for _, own := range []string{"startup_log", "system.", "replset.", "oplog."} {
		args = append(args, "--excludeCollectionsWithPrefix="+own)
	}
	archive, err := s.output(ctx, mongoCommand(s, s.dumper, nil, args...))
	if strings.Contains(archive, "\x02collection\x00") { // a field of BSON in the description of each
		return obstacle("a dump would lack the collections in its database local")
	}
	return err
}

func dumpMongo(ctx context.Context, s *Server, w io.Writer) error {
	c := mongoCommand(s, s.dumper, nil)
	c.Stdout = w
	return s.run(ctx, c)
}

// loadMongo keeps the accounts that the entrypoint has created: with --drop, the tool would replace its own before it
// builds the indexes, and be logged out. It skips a second document with the same _id, which a dump under writes may have.
func loadMongo(ctx context.Context, s *Server, l Loading, dump io.Reader) error {
	c := mongoCommand(s, s.client, dump, "--bypassDocumentValidation")
	if l.OnGap != nil {
		return salvageInMongo(ctx, s, c, l.OnGap)
	}
	return s.run(ctx, c)
}
