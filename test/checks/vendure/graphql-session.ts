import assert from 'node:assert/strict';

/** A session with one of Vendure's GraphQL APIs, which keeps the token that the server gives it. */
export class GraphqlSession {
  readonly #url: string;
  #token = '';

  constructor(url: string) {
    this.#url = url;
  }

  /** Resolves to the value of the operation's only field. Fails the test on an error or an error result. */
  async send<Value>(query: string, variables: object = {}): Promise<Value> {
    const response = await fetch(this.#url, {
      method: 'POST',
      headers: { 'content-type': 'application/json', authorization: `Bearer ${this.#token}` },
      body: JSON.stringify({ query, variables }),
    });
    this.#token = response.headers.get('vendure-auth-token') ?? this.#token;
    const text = await response.text();
    assert.doesNotMatch(text, /"errors":|"errorCode":/);
    return Object.values<Value>(JSON.parse(text).data)[0] as Value;
  }
}
