<?php

// Stands in for your shop's code. As in many shops, these functions neither lock the order nor check its status.

declare(strict_types=1);

/** Connects to SHOP_DSN, such as `mysql:host=127.0.0.1;dbname=shop;user=shop;password=secret`. */
function connect(): PDO
{
    return new PDO((string) getenv('SHOP_DSN'));
}

/** Cancels the order and returns its stock. */
function cancelOrder(PDO $db, string $orderId): void
{
    $db->prepare("update orders set status = 'cancelled' where id = ?")->execute([$orderId]);

    // The sorting prevents deadlocks between orders with the same products.
    $lines = $db->prepare('select quantity, sku_id from order_lines where order_id = ? order by sku_id');
    $lines->execute([$orderId]);
    foreach ($lines->fetchAll(PDO::FETCH_ASSOC) as $line) {
        $db->prepare('update skus set stock = stock + :quantity where id = :sku_id')->execute($line);
    }
}

/** Marks the order as paid. */
function payOrder(PDO $db, string $orderId, string $transactionId): void
{
    $update = $db->prepare("update orders set status = 'paid', transaction_id = ? where id = ?");
    $update->execute([$transactionId, $orderId]);
}
