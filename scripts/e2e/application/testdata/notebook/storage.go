package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

var isRemote = os.Getenv("STORAGE") == "remote"

// read is readFile where the data is.
func read(name string) string {
	if isRemote {
		return query(http.MethodGet, name, "")
	}
	return readFile(name)
}

// write is writeFile where the data is.
func write(name string, mode int, text string) {
	if isRemote {
		query(http.MethodPost, fmt.Sprint(name, "?mode=", mode), text)
		return
	}
	writeFile(name, mode, text)
}

// query waits for the database, as most applications do.
func query(method, path, text string) string {
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		response, err := send(method, "http://db:5432"+path, text)
		if err == nil {
			return response
		}
		if time.Now().After(end) {
			log.Fatal(err)
		}
	}
}

// serveFile is the database's side of query.
func serveFile(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, readFile(r.URL.Path)) // the client may have left
		return
	}
	mode, badMode := strconv.Atoi(r.URL.Query().Get("mode"))
	text, err := io.ReadAll(r.Body)
	if badMode != nil || err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	writeFile(r.URL.Path, mode, string(text))
}

// readFile returns "" for a missing file. For a pattern, it returns the names that match.
func readFile(name string) string {
	if strings.Contains(name, "*") {
		return strings.Join(must(filepath.Glob(name)), "\n")
	}
	text, _ := os.ReadFile(name) // the oracle notices what is missing
	return string(text)
}

func writeFile(name string, mode int, text string) {
	file := must(os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_SYNC|mode, 0o644))
	must(file.WriteString(text))
	check(file.Close())
}
