/** The content of a panel whose data is missing or stale. An alert at the top of the page gives the cause. */
export const MissingData = () => <p class="card-body quiet">Unknown: the node has no current data.</p>;
