<?php
// Prints 2 MB while it works. By default, PHP ends a script that prints after its client has left.
require __DIR__ . '/journal.php';

$refreshed = 0;
register_shutdown_function(function () use (&$refreshed) {
    record("refreshed $refreshed feeds");
});
while ($refreshed < 500) {
    // Random text stays large when it is compressed.
    echo bin2hex(random_bytes(2000)), "\n";
    flush();
    // Without a pause, all output could fit into the socket's buffers before the client leaves.
    usleep(5000);
    $refreshed++;
}
