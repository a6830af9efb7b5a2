<?php
// Manages an order timeout, and prints one line for each step.
use OpenAPI\Client\Api\DefaultApi;
use OpenAPI\Client\Configuration;
use OpenAPI\Client\Model;

// Debian's Guzzle and this loader stand in for Composer.
require 'GuzzleHttp/autoload.php';
spl_autoload_register(function (string $class) {
    $file = strtr($class, ['OpenAPI\\Client' => 'xcron-php/lib', '\\' => '/']) . '.php';
    if (is_file($file)) require $file;
});

$config = (new Configuration())->setHost(getenv('XCRON_URL'))->setAccessToken(getenv('XCRON_API_TOKEN'));
$api = new DefaultApi(config: $config);
$url = getenv('CALLBACK_URL');

foreach ([4711, 4712] as $order) {
    $callback = (new Model\NewCallback())->setUrl($url)->setBody(['order' => $order]);
    $timeout = (new Model\CreateTask())->setSchedule('in 2d')->setTags(['orders'])->setCallback($callback);
    echo 'created ', $api->putTask("key:订单 $order", $timeout)->getKey(), "\n";
}

// The search finds the order only if this correction keeps its body.
$correction = (new Model\UpdateTask())->setCallback((new Model\UpdateTaskCallback())->setUrl("$url-v2"));
$api->updateTask('key:订单 4711', $correction);

$found = $api->listTasks(payload: '4711')->getItems();
foreach ($found as $task) echo 'found ', $task->getKey(), "\n";

$moved = $api->updateTask($found[0]->getId(), (new Model\UpdateTask())->setSchedule('2099-01-01T00:00:00Z'));
echo 'moved to ', $moved->getNextAt()->format('Y'), ' with tags ', implode(',', $moved->getTags()), "\n";

echo $api->deleteTask('key:订单 4711')->getState(), "\n";

$api->cancelTasks((new Model\PauseTasksRequest())->setFilter((new Model\PauseTasksRequestFilter())->setTag('orders')));
echo $api->readTask('key:订单 4712')->getState(), " by tag\n";

$original = (new Model\OriginalCreateTaskRequest())
    ->setType(2)
    ->setFormat('4070908800')
    ->setCallback((new Model\OriginalCreateTaskRequestCallback())->setUrl($url));
echo 'createTask ', $api->originalCreateTask($original)->getCode(), "\n";

echo 'members ', count($api->readCluster()->getMembers()), "\n";
