// The application that the tests release. It listens on port 8080, and answers with the value of REVISION.
//
//	HASH=abc       append "-abc" to the answer
//	FAULT=crash    exit with code 1 before listening
//	FAULT=errors   become ready, but answer all other requests with status 500
//	FAULT=leak     exit with code 137, as if killed for memory, 12 seconds after the first request
//	FAULT=fragile  become ready, but exit with code 2 on any other request
//
// After a request for /database/down, it is unready and fails requests, until one for /database/up.
package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

func main() {
	if os.Getenv("FAULT") == "crash" {
		log.Fatal("cannot reach the database")
	}
	revision := os.Getenv("REVISION")
	if hash := os.Getenv("HASH"); hash != "" {
		revision += "-" + hash
	}
	var stopping atomic.Bool
	var databaseDown atomic.Bool
	http.HandleFunc("/database/", func(_ http.ResponseWriter, request *http.Request) {
		databaseDown.Store(request.URL.Path == "/database/down")
	})
	http.HandleFunc("/ready", func(response http.ResponseWriter, _ *http.Request) {
		if databaseDown.Load() {
			response.WriteHeader(http.StatusServiceUnavailable)
		}
	})
	http.HandleFunc("/", func(response http.ResponseWriter, _ *http.Request) {
		switch os.Getenv("FAULT") {
		case "leak":
			time.AfterFunc(12*time.Second, func() { os.Exit(137) })
		case "fragile":
			os.Exit(2)
		}
		time.Sleep(50 * time.Millisecond) // so that requests are in flight at any moment
		if stopping.Load() {
			response.Header().Set("Connection", "close")
		}
		if os.Getenv("FAULT") == "errors" || databaseDown.Load() {
			response.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(response, revision)
	})

	var connections sync.WaitGroup
	server := http.Server{ConnState: func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			connections.Add(1)
		case http.StateClosed:
			connections.Done()
		}
	}}
	listener, err := net.Listen("tcp", ":8080")
	if err != nil {
		log.Fatal(err)
	}

	// After SIGTERM, new connections are refused at once, so a pod that is stopped too early fails requests.
	// An open connection is closed only after a response that announces it. Server.Shutdown would close idle
	// connections, and a request that a client sends at that moment would fail whatever the controller does.
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	go func() {
		<-terminated
		stopping.Store(true)
		listener.Close()
	}()
	log.Println(server.Serve(listener))
	connections.Wait()
}
