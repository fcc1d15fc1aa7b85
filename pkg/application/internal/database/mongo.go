package database

import (
	"cmp"
	"context"
	"io"
	"regexp"
	"strings"

	"github.com/corebox-os/corebox/pkg/application/internal/command"
)

var (
	mongoEntries = regexp.MustCompile(`^(WiredTiger.*|.*\.wt|mongod\.lock|storage\.bson|journal|diagnostic\.data|_tmp)$`)
	// The next two match an option, or a line of the configuration that is no comment.
	mongoReplication = regexp.MustCompile(`(?m)^[^#\n]*\b(replSet|replSetName|shardsvr|configsvr|clusterRole)\b`)
	mongoDirectories = regexp.MustCompile(`(?mi)^--\w*directory(PerDB|ForIndexes)|^[^#\n]*directory(PerDB|ForIndexes)\W+true`)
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

func logInToMongo(ctx context.Context, s *Server) error {
	settings := strings.Join(s.process.args, "\n")
	if file := mongoConfig.FindStringSubmatch(settings); file != nil {
		settings += "\n" + s.container.read(file[1])
	}
	switch {
	case mongoReplication.MatchString(settings):
		return obstacle{Stop, "it is a member of a replica set"}
	case mongoDirectories.MatchString(settings):
		return obstacle{Stop, "it keeps its data in subdirectories"}
	case len(s.listeners.ports) == 0:
		return errStarting
	}
	var logins []login
	if password := s.container.variable("MONGO_INITDB_ROOT_PASSWORD", "MONGODB_INITDB_ROOT_PASSWORD", "MONGODB_ROOT_PASSWORD"); password != "" {
		user := s.container.variable("MONGO_INITDB_ROOT_USERNAME", "MONGODB_INITDB_ROOT_USERNAME", "MONGODB_ROOT_USER")
		logins = append(logins, login{user: cmp.Or(user, "root"), password: password})
	}
	return s.tryLogins(append(logins, login{}), func() error {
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
		return obstacle{Stop, "a dump would lack the collections in its database local"}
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
func loadMongo(ctx context.Context, s *Server, _ Loading, dump io.Reader) error {
	return s.run(ctx, mongoCommand(s, s.client, dump, "--bypassDocumentValidation"))
}
