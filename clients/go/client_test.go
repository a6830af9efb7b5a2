package xcron

import (
	"strings"
	"testing"
)

func TestNamespaceVariable(t *testing.T) {
	t.Setenv("XCRON_NAMESPACE", "staging")
	const key = "namespace-variable"
	staging, plain := &Client{Token: nodes.Token}, &Client{Token: nodes.Token, NoNamespace: true}
	put := func(client *Client) (string, error) {
		task, result, err := client.Put(ctx, key, NewTask{Schedule: "0 0 29 2 *", Callback: Callback{URL: "xcron://shop/"}})
		return task.Namespace + " " + result, err
	}
	equal(t, must(put(plain)), " created")
	_, err := put(staging)
	equal(t, IsCode(err, "key_taken"), true)
	equal(t, must(put(&Client{Token: nodes.Token, Namespace: "staging"})), "staging created")
	equal(t, must(put(staging)), "staging unchanged")
	must(staging.Cancel(ctx, "key:"+key))
	_, err = put(staging)
	equal(t, IsCode(err, "key_taken"), true)
	must(plain.Cancel(ctx, "key:"+key))
	equal(t, must(put(staging)), "staging created")

	app := NewApp(staging, key)
	count := DefineWithResult(app, "count", countOrder, nil)
	startApp(t, app)
	equal(t, must(count.Result(ctx, must(count.Enqueue(ctx, order{Count: 2}, nil)).ID)), int64(2))

	t.Setenv("XCRON_NAMESPACE", "a/b")
	_, err = put(staging)
	equal(t, strings.HasPrefix(err.Error(), `XCRON_NAMESPACE="a/b"`), true)
}
