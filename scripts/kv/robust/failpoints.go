package main

import (
	"fmt"
	"net"
	"net/http"
	"time"
)

// serveFailpoints answers for three members, on the ports where the suite asks for their gofail
// failpoints. kvd has none, so the list is empty. Without an answer the suite skips every test.
func serveFailpoints() error {
	for member := 1; member <= 3; member++ {
		listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d2381", member))
		if err != nil {
			return err
		}
		server := &http.Server{
			Handler:           http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
			ReadHeaderTimeout: time.Minute,
		}
		go func() {
			_ = server.Serve(listener) // if it ends, the suite skips, which is a failure
		}()
	}
	return nil
}
