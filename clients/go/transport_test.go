package xcron

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestOneTimeoutDiscardsAllSilentConnections(t *testing.T) {
	const count = 5
	var known sync.Map
	var isSilent atomic.Bool
	var lost atomic.Int64
	var arrived sync.WaitGroup
	arrived.Add(count)
	client := &Client{URL: serveHTTP2(t, func(response http.ResponseWriter, request *http.Request) {
		if !isSilent.Load() {
			known.Store(request.RemoteAddr, true)
			arrived.Done()
			arrived.Wait()
		} else if _, isOld := known.Load(request.RemoteAddr); isOld {
			lost.Add(1)
			<-request.Context().Done()
		}
		io.WriteString(response, "{}")
	}), TryTimeout: time.Minute}
	errs := make(chan error)
	for range count {
		go func() { errs <- client.Call(ctx, "GET", "/tasks", nil, nil, true) }()
	}
	for range count {
		equal(t, <-errs, nil)
	}
	isSilent.Store(true)
	client.TryTimeout = time.Second
	equal(t, client.Call(ctx, "GET", "/tasks", nil, nil, true), nil)
	equal(t, lost.Load() <= 1, true)
}

func TestTransportKeepsDefaultSettingsAndAcceptsAWrapper(t *testing.T) {
	base := &http.Transport{TLSClientConfig: &tls.Config{ServerName: "private"}}
	equal(t, newTransport(base).TLSClientConfig.ServerName, "private")
	equal(t, newTransport(struct{ http.RoundTripper }{base}).Proxy != nil, true)
}

func TestTransportUsesHTTP1EvenIfItsBaseEnablesHTTP2(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	base := server.Client().Transport.(*http.Transport)
	base.Protocols = new(http.Protocols)
	base.Protocols.SetHTTP2(true)
	response := must((&http.Client{Transport: newTransport(base)}).Get(server.URL))
	defer response.Body.Close()
	equal(t, response.Proto, "HTTP/1.1")
}

func TestGatewayErrorNamesTheProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		http.Error(response, "<html>", 504)
	}))
	defer proxy.Close()
	err := (&Client{URL: proxy.URL}).Call(ctx, "POST", "/tasks", nil, nil, false)
	equal(t, strings.Contains(err.Error(), "no node responded in time behind this proxy"), true)
}

func TestWriteThatMayHaveTakenEffectIsNotReportedAsRefused(t *testing.T) {
	var count atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		http.Error(response, `{"code": "refused", "detail": "refused"}`, []int{408, 408, 401, 401}[count.Add(1)-1])
	}))
	defer server.Close()
	client := &Client{URL: server.URL}
	err := client.Call(ctx, "POST", "/tasks", nil, nil, false)
	equal(t, []any{IsCode(err, "not_reached"), WasSent(err), count.Load()}, []any{true, true, int64(1)})
	equal(t, IsCode(client.Call(ctx, "POST", "/tasks", nil, nil, true), "not_reached"), true)
	equal(t, hasStatus(client.Call(ctx, "POST", "/tasks", nil, nil, true), 401), true)
}

func TestRequestTimeoutStartsAfterTheLookup(t *testing.T) {
	const limit = time.Second
	_, address := frozen(t)
	dial := func(ctx context.Context, network, host string) (net.Conn, error) {
		if trace := httptrace.ContextClientTrace(ctx); trace.DNSStart != nil {
			trace.DNSStart(httptrace.DNSStartInfo{})
			defer trace.DNSDone(httptrace.DNSDoneInfo{})
		}
		time.Sleep(2 * limit)
		return net.Dial(network, host)
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	_, err := sendOnce(ctx, client, limit, address, request{method: "GET"}, http.Header{}, nil, nil)
	equal(t, []bool{WasSent(err), errors.Is(err, context.DeadlineExceeded)}, []bool{true, true})
}
