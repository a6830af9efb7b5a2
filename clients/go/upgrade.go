package xcron

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// A node pings each upgraded connection at least every 20 s, so a longer silence indicates a network failure.
	idleTimeout = time.Minute
	// The interval at which an upgraded connection notifies the node that a handler is still running.
	keepAliveInterval = 10 * time.Second
	// This response indicates that the handler did not start. The node immediately sends the callback to another worker.
	notStartedResponse = "HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
)

// The interval at which a worker that uses the upgrade protocol tries polling again.
var probeInterval = 10 * time.Second

// newUpgradeClient returns a client that keeps no idle connection.
func newUpgradeClient() *http.Client {
	client := newWorkerClient(1)
	client.Transport.(*http.Transport).DisableKeepAlives = true
	return client
}

// serveUpgrade is the fallback for older nodes. It upgrades a connection, and handles its requests one at a time.
func (d *dispatcher) serveUpgrade(p *poll, node string) *Error {
	connectCtx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(connectCtx, "POST", node+d.path, nil)
	if err != nil {
		return unreachable(node, err)
	}
	req.Header = d.authorize(http.Header{"Connection": {"upgrade"}, "Upgrade": {"xcron"}})
	resp, err := newUpgradeClient().Do(req)
	if err != nil {
		return unreachable(node, err)
	}
	defer resp.Body.Close()
	connection, isOpen := resp.Body.(io.ReadWriteCloser)
	if resp.StatusCode != http.StatusSwitchingProtocols || !isOpen {
		text, _ := io.ReadAll(resp.Body)
		return parseError(resp.StatusCode, text, node)
	}
	requests := make(chan upgradeRequest)
	go readRequests(connection, requests)
	defer func() {
		// The node closes the connection when it reads this response, which also covers a callback that is in flight.
		defer time.AfterFunc(time.Second, func() { connection.Close() }).Stop()
		io.WriteString(connection, notStartedResponse)
		for range requests {
		}
	}()
	for isFirst := true; ; isFirst = false {
		var next upgradeRequest
		idle := time.NewTimer(idleTimeout)
		select {
		case next = <-requests:
		case <-idle.C:
		case <-p.ctx.Done():
		}
		idle.Stop()
		if isFirst && next.Request == nil {
			return unreachable(node, errors.New("the connection closed before the first request"))
		}
		if isFirst {
			d.post(d.resetFailures)
		}
		if next.Request == nil || !d.handleRequest(connection, next, requests) {
			return nil
		}
	}
}

type upgradeRequest struct {
	*http.Request
	body []byte
}

func readRequests(connection io.Reader, requests chan<- upgradeRequest) {
	defer close(requests)
	for reader := bufio.NewReader(connection); ; {
		req, err := http.ReadRequest(reader)
		if err != nil {
			return
		}
		body, err := io.ReadAll(req.Body)
		if err != nil {
			return
		}
		requests <- upgradeRequest{req, body}
	}
}

// handleRequest handles one request of the upgrade protocol. It returns false if the connection must close.
func (d *dispatcher) handleRequest(connection io.Writer, req upgradeRequest, requests <-chan upgradeRequest) bool {
	if req.Method == http.MethodOptions { // The node's liveness ping.
		return writeResult(connection, jobResult{Status: http.StatusOK})
	}
	j, started := &job{leaseTime: forever}, make(chan bool, 1)
	if !d.post(func() { started <- d.startJob(j, req.Method, req.RequestURI, req.Header, req.body) }) || !<-started {
		return false
	}
	keepAlive := time.NewTicker(keepAliveInterval)
	defer keepAlive.Stop()
	for {
		select {
		case result := <-j.resultReady:
			return writeResult(connection, result)
		case <-keepAlive.C:
			io.WriteString(connection, "HTTP/1.1 102 Processing\r\n\r\n")
		case <-requests: // The node sends nothing during a run, so this is the end of the stream.
			if !d.post(func() { j.cancel(nil) }) {
				return false
			}
			<-j.resultReady
			return false
		}
	}
}

func writeResult(connection io.Writer, result jobResult) bool {
	head := fmt.Sprintf("HTTP/1.1 %d Result\r\ncontent-type: text/plain; charset=utf-8\r\n", result.Status)
	if result.RetryAfterMs > 0 {
		head += fmt.Sprintf("retry-after: %d\r\n", (result.RetryAfterMs+999)/1000)
	}
	if result.Deferred {
		head += "xcron-deferred: yes\r\n"
	}
	if encode := base64.StdEncoding.EncodeToString; result.Error != nil {
		head += fmt.Sprintf("xcron-error-type: %s\r\nxcron-error-stack: %s\r\n", encode([]byte(result.Error.Type)), encode([]byte(result.Error.Stack)))
	}
	if result.Output != "" {
		head, result.Text = head+"xcron-result: json\r\n", result.Output
	}
	_, err := fmt.Fprintf(connection, "%scontent-length: %d\r\n\r\n%s", head, len(result.Text), result.Text)
	return err == nil
}
