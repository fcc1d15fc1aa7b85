// Command app is the shop's web server, worker and migration. With VERSION=bad it starts, and serves only errors.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

func sql(statement string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	output, err := exec.CommandContext(ctx, "psql", "-h", "db", "-U", "postgres", "-qAtc", statement).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: %s", err, output)
	}
	return string(output), nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	version := os.Getenv("VERSION")
	switch os.Args[1] {
	case "migrate":
		_, err := sql(`create table if not exists migrations (id serial, version text);
			create table if not exists work (id serial, node inet, version text);
			insert into migrations (version) values ('` + version + `')`)
		if err != nil {
			log.Fatal(err)
		}
	case "work":
		for ; ctx.Err() == nil; time.Sleep(500 * time.Millisecond) {
			if _, err := sql("insert into work (node, version) values (inet_client_addr(), '" + version + "')"); err != nil {
				log.Print(err)
			}
		}
	case "serve":
		serve(ctx, version)
	}
}

// serve returns the version at /, and what the database has at the other paths.
func serve(ctx context.Context, version string) {
	queries := map[string]string{
		"/migrations": "select string_agg(version, ' ' order by id) from migrations",
		"/worker":     "select host(node) || ' ' || version from work order by id desc limit 1",
		"/started":    "select pg_postmaster_start_time()",
	}
	server := &http.Server{Addr: ":8080", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := version, error(nil)
		if query := queries[r.URL.Path]; query != "" {
			body, err = sql(query)
		}
		if err != nil || version == "bad" {
			http.Error(w, fmt.Sprint("version ", version, ": ", err), http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprint(w, body) // the client has gone
	})}
	go func() { log.Print(server.ListenAndServe()) }()
	<-ctx.Done()
	log.Print(server.Shutdown(context.Background()))
}
