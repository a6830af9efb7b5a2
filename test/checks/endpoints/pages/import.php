<?php
// Prints 2 MB, and then ends in a fatal error until the test supplies the missing library.
ini_set('display_errors', '1');
echo str_repeat("imported one record\n", 105000);
flush();
require __DIR__ . '/import-library.php';
echo 'Import finished';
